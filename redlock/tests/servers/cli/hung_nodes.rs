//! A run is silent about hung nodes unless they affect its result, because cron sends each line as
//! a mail.

use testkit::{Mode, Proxy, RedisServer};

use crate::support::cli::{Notes, assert_status, ended, manager, output, script, stderr};
use crate::support::users::run_with_url;
use crate::support::{command, millis};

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
async fn a_run_that_skips_because_of_a_stale_key_names_the_node_that_is_too_slow() {
    let servers = RedisServer::fleet(3).await.unwrap();
    command(&servers[0], &["SET", "job", "a crashed host", "EX", "600"]).await;
    let distant = Proxy::start(servers[2].addr()).await;
    distant.set(Mode::Delay(millis(250)));
    let distant = format!("redis://{}", distant.addr());
    let urls = [servers[0].url(), servers[1].url(), distant.clone()].join(",");
    let run = "run job --node-timeout 300ms --if-held skip --wait 0 -- echo ran";
    let ended = run_with_url(&urls, &run.split(' ').collect::<Vec<_>>()).await;
    assert_status(&ended, 0);
    let names_the_node = stderr(&ended).contains(&distant);
    // The first attempt has extra time for connecting, so it may win.
    assert!(names_the_node || ended.stdout == b"ran\n", "{ended:?}");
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
