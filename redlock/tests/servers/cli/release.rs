//! `redlock release`: taking away the lock of another client.

use std::assert_matches;

use testkit::{Mode, Proxy, RedisServer, Reply, cli};

use crate::support::cli::{
    Notes, assert_status, ended, json, manager, output, redlock, script, stderr, stdout,
};
use crate::support::{SECOND, lock_keys, millis};

#[tokio::test]
async fn release_needs_force_and_shows_the_holder() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let held = manager(&servers).lock("job").await.unwrap();
    // The lock is granted as soon as a quorum has the key.
    testkit::eventually(async || lock_keys(&servers).await.len() == 3).await;
    let refused = output(redlock(&servers, &["release", "job"])).await;
    assert_status(&refused, 64);
    assert!(stderr(&refused).contains("--force"), "{}", stderr(&refused));
    assert_eq!(lock_keys(&servers).await, ["job"; 3]);
    assert!(held.is_valid());

    let released = output(redlock(&servers, &["release", "--force", "job"])).await;
    assert_status(&released, 0);
    assert!(
        stdout(&released).contains(&format!(":{}:", std::process::id())),
        "{}",
        stdout(&released)
    );
    assert_eq!(lock_keys(&servers).await, [""; 0]);

    let nothing = json(&servers, &["release", "--force", "job"], 0).await;
    assert!(
        nothing["nodes"]
            .as_array()
            .unwrap()
            .iter()
            .all(|node| node["outcome"] == "free"),
        "{nothing}"
    );
}

#[tokio::test]
async fn forced_release_with_include_data_deletes_a_foreign_key_without_expiry() {
    let servers = RedisServer::fleet(3).await.unwrap();
    for server in &servers {
        cli(server.addr(), &["SET", "redlock:job", "of-somebody"]).await;
    }
    let released = json(
        &servers,
        &[
            "release",
            "--force",
            "job",
            "--key-prefix",
            "redlock:",
            "--include-data",
        ],
        0,
    )
    .await;
    assert_eq!(released["nodes"][2]["value"], "of-somebody");
    assert_eq!(released["nodes"][2]["outcome"], "released");
    assert_eq!(lock_keys(&servers).await, [""; 0]);
}

#[tokio::test]
async fn forced_release_does_not_delete_a_lock_whose_holder_has_changed() {
    let server = RedisServer::start().await.unwrap();
    cli(server.addr(), &["SET", "job", "theirs"]).await;
    let script = include_str!("../../../src/bin/redlock/release.lua");
    assert_eq!(
        cli(server.addr(), &["EVAL", script, "1", "job", "seen before"]).await,
        Reply::Int(0)
    );
    assert_eq!(
        cli(server.addr(), &["GET", "job"]).await,
        Reply::from("theirs")
    );
    assert_eq!(
        cli(server.addr(), &["EVAL", script, "1", "job", "theirs"]).await,
        Reply::Int(1)
    );
    assert_eq!(cli(server.addr(), &["GET", "job"]).await, Reply::Nil);
}

#[tokio::test]
async fn forced_release_fails_without_a_quorum_of_nodes() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let _held = manager(&servers).lock("job").await.unwrap();
    servers[0].pause().await.unwrap();
    servers[1].pause().await.unwrap();
    let release = ["release", "--force", "job", "--node-timeout", "2s"];
    let output = output(redlock(&servers, &release)).await;
    for server in &servers[..2] {
        server.resume().await.unwrap();
    }
    assert_status(&output, 69);
    assert!(stderr(&output).contains("timeout"), "{}", stderr(&output));
}

#[tokio::test]
async fn a_command_whose_lock_is_taken_away_is_ended_at_its_next_renewal() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let notes = Notes::new();
    let work = format!("echo up > {}; exec sleep 300", notes.quoted("up"));
    let child = script(&servers, &[], &work).spawn().unwrap();
    notes.lines("up", 1).await;
    assert_status(
        &output(redlock(&servers, &["release", "--force", "job"])).await,
        0,
    );
    let ended = ended(child).await;
    assert_status(&ended, 76);
    assert!(
        stderr(&ended).contains("a quorum of nodes no longer holds it"),
        "{}",
        stderr(&ended)
    );
}

/// Takes a lock from a holder that is near the nodes, with these delays in each direction. Returns
/// the exit status, and whether the holder has lost its lock.
async fn release_from_afar(delays: [u64; 5]) -> (Option<i32>, bool) {
    let servers = RedisServer::fleet(5).await.unwrap();
    let mut proxies = Vec::new();
    for (server, delay) in servers.iter().zip(delays) {
        let proxy = Proxy::start(server.addr()).await;
        proxy.set(Mode::Delay(millis(delay)));
        proxies.push(proxy);
    }
    let urls = proxies.iter().map(|it| format!("redis://{}", it.addr()));
    let urls = urls.collect::<Vec<_>>().join(",");
    let held = manager(&servers).lock("job").await.unwrap();
    let release = redlock(&servers, &["release", "--force", "job", "--nodes", &urls]);
    // Like a holder with a short ttl, which load could not take its lease from.
    let renewing = async {
        while held.extend(10 * SECOND).await.is_ok() {
            tokio::time::sleep(millis(100)).await;
        }
        std::future::pending().await
    };
    let released = tokio::select! {
        released = output(release) => released,
        never = renewing => never,
    };
    let is_lost = held.extend(10 * SECOND).await.is_err();
    (released.status.code(), is_lost)
}

#[tokio::test]
async fn a_renewing_holder_cannot_restore_its_lock_during_a_slow_forced_release() {
    assert_eq!(release_from_afar([50; 5]).await, (Some(0), true));
}

#[tokio::test]
async fn forced_release_reports_success_only_if_the_holder_has_lost_the_lock() {
    let result = release_from_afar([0, 0, 60, 60, 120]).await;
    assert_matches!(result, (Some(0), true) | (Some(75), false));
}

#[tokio::test]
async fn a_name_that_looks_like_a_pattern_gets_a_hint_unless_it_is_held() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let _held = manager(&servers).lock(["cron:a", "held:*"]).await.unwrap();
    for verb in [&["list"][..], &["inspect"], &["release", "--force"]] {
        for (name, has_hint) in [("cron:*", true), ("held:*", false), ("free", false)] {
            let ended = output(redlock(&servers, &[verb, &[name]].concat())).await;
            assert_status(&ended, 0);
            assert_eq!(stderr(&ended).contains("literal"), has_hint, "{ended:?}");
        }
    }
    assert_eq!(lock_keys(&servers).await, ["cron:a"]);
}
