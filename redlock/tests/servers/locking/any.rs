//! `lock_any` on real servers, with several processes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use redlock::Redlock;
use testkit::{PATIENCE, RedisServer, eventually, eventually_within};

use crate::support::cli::{Notes, assert_status};
use crate::support::queue::assert_free;
use crate::support::{
    LEFTOVER_LOCK, LONG_TTL, SECOND, command, connected, lock_keys, long_lived, millis,
    own_process, unguarded,
};

const NAMES: [&str; 3] = ["gpu-0", "gpu-1", "gpu-2"];
const PROCESSES: usize = 4;
const TASKS: usize = 3;
/// How often each task must get a name, while all others go on asking.
const TURNS: usize = 5;
const NODES: &str = "TEST_ANY_NODES";
const FOLDER: &str = "TEST_ANY_FOLDER";

/// Takes turns until all tasks of all processes have had theirs. A holder has a folder with its
/// name.
async fn take_turns(redlock: &Redlock, folder: &Path, task: usize) {
    let served = || fs::read_dir(folder.join("served")).unwrap().count();
    let mut turns = 0;
    while served() < PROCESSES * TASKS {
        let guard = redlock.lock_any(NAMES).wait(120 * SECOND).await.unwrap();
        let held = folder.join(guard.resource().to_string());
        fs::create_dir(&held).expect("a name has one holder");
        // The first holders stay until all names are in use.
        eventually_within(120 * SECOND, || async {
            if NAMES.iter().all(|name| folder.join(name).exists()) {
                fs::write(folder.join("full"), "").unwrap();
            }
            folder.join("full").exists()
        })
        .await;
        tokio::time::sleep(millis(5)).await;
        fs::remove_dir(held).unwrap();
        turns += 1;
        if turns == TURNS {
            let own = format!("served/{}-{task}", std::process::id());
            fs::write(folder.join(own), "").unwrap();
        }
    }
}

#[tokio::test]
async fn four_processes_use_all_names_one_holder_each_and_every_task_gets_its_turns() {
    if let (Ok(nodes), Some(folder)) = (std::env::var(NODES), std::env::var_os(FOLDER)) {
        let builder = unguarded().nodes([nodes]).ttl(LONG_TTL);
        let (redlock, folder) = (
            builder.max_ttl(LONG_TTL).build().unwrap(),
            PathBuf::from(folder),
        );
        join_all((0..TASKS).map(|task| take_turns(&redlock, &folder, task))).await;
        // A manager that is only dropped may give up on its releases on a busy machine.
        assert!(redlock.close(PATIENCE).await);
        return;
    }
    let (servers, notes) = (RedisServer::fleet(3).await.unwrap(), Notes::new());
    fs::create_dir(notes.path("served")).unwrap();
    let urls: Vec<_> = servers.iter().map(RedisServer::url).collect();
    let run = async || {
        let test = "four_processes_use_all_names_one_holder_each_and_every_task_gets_its_turns";
        let mut process = tokio::process::Command::from(own_process(module_path!(), test));
        process
            .env(NODES, urls.join(","))
            .env(FOLDER, notes.path(""));
        let output = process.stdin(Stdio::null()).kill_on_drop(true).output();
        assert_status(&output.await.unwrap(), 0);
    };
    join_all((0..PROCESSES).map(|_| run())).await;
    assert!(notes.path("full").exists());
    eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

#[tokio::test]
async fn a_dropped_lock_any_request_leaves_no_lock_key() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    // The first poll queues the attempt. The worker sends it only if it is quicker than the drop.
    for _ in 0..20 {
        drop(redlock.lock_any(NAMES).now_or_never());
    }
    assert_free(&redlock, &servers).await;

    let redlock = long_lived(&servers).await;
    let mut request = redlock.lock_any(NAMES);
    let early_guard = (&mut request).now_or_never();
    let was_sent = async || !lock_keys(&servers[..1]).await.is_empty();
    eventually(was_sent).await;
    drop((request, early_guard));
    assert_free(&redlock, &servers).await;
    assert!(!servers[0].keys("redlock:fence:*").await.is_empty());
}

#[tokio::test]
async fn lock_any_skips_names_whose_keys_hold_application_data() {
    let server = RedisServer::start().await.unwrap();
    command(&server, &["HSET", NAMES[0], "model", "large"]).await;
    command(&server, &["SET", NAMES[1], "data"]).await;
    let redlock = connected(std::slice::from_ref(&server)).await;
    for _ in 0..10 {
        for request in [redlock.try_lock_any(NAMES), redlock.lock_any(NAMES)] {
            let guard = request.await.unwrap();
            assert_eq!(guard.resource().names(), [NAMES[2]]);
            guard.release().await.unwrap();
        }
    }
}

#[tokio::test]
async fn lock_any_reports_contention_when_its_names_are_held_or_hold_other_data() {
    let server = RedisServer::start().await.unwrap();
    command(&server, &["HSET", NAMES[0], "model", "large"]).await;
    command(&server, &["SET", NAMES[1], "data"]).await;
    command(&server, &["SET", NAMES[2], LEFTOVER_LOCK, "PX", "600000"]).await;
    let redlock = connected(std::slice::from_ref(&server)).await;
    let error = redlock.try_lock_any(NAMES).await.unwrap_err();
    assert!(error.is_contended(), "{error}");
    assert!(
        error.to_string().contains("is held by a crashed host"),
        "{error}"
    );
    let error = redlock.try_lock_any(&NAMES[..1]).await.unwrap_err();
    assert!(error.to_string().contains("wrong type"), "{error}");
}
