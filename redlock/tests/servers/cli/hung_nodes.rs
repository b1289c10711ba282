//! A run is silent about a minority of hung nodes, because cron sends each line as a mail.

use testkit::RedisServer;

use crate::support::cli::{Notes, assert_status, ended, manager, output, script, stderr};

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
