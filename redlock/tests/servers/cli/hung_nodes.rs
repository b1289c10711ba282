//! A run is silent about hung nodes unless they affect its result, because cron sends each line as
//! a mail.

use rustix::process::{Pid, Signal, kill_process};
use testkit::{Delivery, Direction, Mode, Proxy, RedisServer, eventually};

use crate::support::cli::{Notes, assert_status, ended, manager, output, script, stderr};
use crate::support::users::{run_with_url, with_url};
use crate::support::{command, lock_keys, millis};

#[tokio::test]
async fn run_warns_of_hung_nodes_only_when_its_release_misses_the_quorum() {
    for (hung, warns) in [(1, false), (2, true)] {
        let servers = RedisServer::fleet(3).await.unwrap();
        let notes = Notes::new();
        let job = format!("echo up > {}; {}", notes.quoted("up"), notes.until_end());
        let run = script(&servers, &["--node-timeout", "2s"], &job)
            .spawn()
            .unwrap();
        notes.lines("up", 1).await;
        for server in &servers[..hung] {
            server.pause().await.unwrap();
        }
        notes.end();
        let ran = ended(run).await;
        assert_status(&ran, 0);
        let said = stderr(&ran);
        assert_eq!(said.contains("confirmed the release"), warns, "{said}");
        assert_eq!(said.is_empty(), !warns, "{said}");
    }
}

#[tokio::test]
async fn run_stays_silent_about_one_hung_node_whether_it_runs_or_skips_the_job() {
    let servers = RedisServer::fleet(3).await.unwrap();
    servers[0].pause().await.unwrap();
    let skip = ["--if-held", "skip"];
    let ran = output(script(&servers, &skip, "exit 3")).await;
    assert_status(&ran, 3);
    assert_eq!(stderr(&ran), "");

    let _held = manager(&servers).lock("job").await.unwrap();
    let skipped = output(script(&servers, &skip, "exit 3")).await;
    assert_status(&skipped, 0);
    assert_eq!(stderr(&skipped), "");
}

#[tokio::test]
async fn a_run_that_fails_because_of_a_stale_key_names_the_node_that_is_too_slow() {
    let servers = RedisServer::fleet(3).await.unwrap();
    command(&servers[0], &["SET", "job", "a crashed host", "EX", "600"]).await;
    let distant = Proxy::start(servers[2].addr()).await;
    distant.set(Mode::Delay(millis(250)));
    let distant = format!("redis://{}", distant.addr());
    let urls = [servers[0].url(), servers[1].url(), distant.clone()].join(",");
    let run = "run job --node-timeout 300ms --if-held skip --wait 0 -- echo ran";
    let ended = run_with_url(&urls, &run.split(' ').collect::<Vec<_>>()).await;
    // The first attempt has extra time for connecting, so it may win.
    if ended.stdout == b"ran\n" {
        assert_status(&ended, 0);
    } else {
        assert_status(&ended, 75);
        assert!(stderr(&ended).contains(&distant), "{ended:?}");
    }
}

#[tokio::test]
async fn run_exits_with_69_if_the_only_node_that_responds_has_a_key() {
    let servers = RedisServer::fleet(3).await.unwrap();
    servers[0].kill().await.unwrap();
    command(&servers[1], &["SET", "job", "another host", "EX", "600"]).await;
    servers[2].pause().await.unwrap();
    let options = ["--wait", "0", "--node-timeout", "500ms"];
    let failed = output(script(&servers, &options, "true")).await;
    assert_status(&failed, 69);
    assert!(stderr(&failed).contains(&servers[2].url()), "{failed:?}");
}

#[tokio::test]
async fn a_server_that_wakes_after_a_run_has_given_up_keeps_no_lock_for_it() {
    let servers = RedisServer::fleet(1).await.unwrap();
    // The proxy freezes the server just before it passes on the first acquire.
    let is_acquire = |bytes: &[u8]| bytes.windows(16).any(|part| part == b"acquire 1 600000");
    let (pid, mut is_frozen) = (process_id(&servers[0]).await, false);
    let proxy = Proxy::with_hook(servers[0].addr(), move |direction, bytes| {
        if direction == Direction::Requests && is_acquire(bytes) && !is_frozen {
            kill_process(pid, Signal::STOP).unwrap();
            is_frozen = true;
        }
        Delivery::Whole
    })
    .await;
    // The connection is closed after 5 s of silence, in the middle of the second attempt.
    let line = "run job --node-timeout 3s --ttl 10m --max-ttl 10m --wait 5s -- true";
    let url = format!("redis://{}", proxy.addr());
    let run = with_url(&url, &Vec::from_iter(line.split(' ')));
    assert_status(&output(run).await, 69);

    servers[0].resume().await.unwrap();
    eventually(async || !servers[0].keys("redlock:fence:{job}").await.is_empty()).await;
    eventually(async || lock_keys(&servers).await.is_empty()).await;
}

async fn process_id(server: &RedisServer) -> Pid {
    let info = command(server, &["INFO", "server"]).await;
    let mut lines = info.text().unwrap().lines();
    let id = lines.find_map(|line| line.strip_prefix("process_id:")?.parse().ok());
    Pid::from_raw(id.unwrap()).unwrap()
}
