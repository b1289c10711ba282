//! `run` names a node that evicts keys where that matters, and is silent about it otherwise.

use testkit::RedisServer;

use crate::support::cli::{Notes, assert_status, ended, output, script, stderr};
use crate::support::command;

const WARNING: &str = "maxmemory-policy volatile-lru can drop locks";

async fn evict(server: &RedisServer) {
    command(
        server,
        &["CONFIG", "SET", "maxmemory-policy", "volatile-lru"],
    )
    .await;
}

#[tokio::test]
async fn run_warns_of_an_eviction_policy_only_when_it_keeps_a_lock_beyond_its_ttl() {
    let servers = RedisServer::fleet(3).await.unwrap();
    evict(&servers[2]).await;
    for (options, job, status, warns) in [
        ("--if-held skip", "exit 3", 3, false),
        ("--max-hold 100ms", "sleep 60", 76, false),
        ("--at-least 1h --if-held skip", "exit 3", 3, true),
        ("--at-least 1h --if-held skip", "exit 3", 0, false),
    ] {
        let words: Vec<_> = options.split(' ').collect();
        let ran = output(script(&servers, &words, job)).await;
        assert_status(&ran, status);
        let said = stderr(&ran);
        let named = format!("{}: {WARNING}", servers[2].url());
        assert_eq!(said.contains(&named), warns, "{options}: {said}");
        assert_eq!(said.matches("maxmemory-policy").count(), usize::from(warns));
    }
}

#[tokio::test]
async fn run_names_the_eviction_policy_when_a_full_node_evicts_its_lock() {
    let servers = RedisServer::fleet(1).await.unwrap();
    evict(&servers[0]).await;
    let notes = Notes::new();
    let job = format!("echo >{}; {}", notes.quoted("started"), notes.until_end());
    let run = script(&servers, &[], &job).spawn().unwrap();
    notes.lines("started", 1).await;
    command(&servers[0], &["CONFIG", "SET", "maxmemory", "1"]).await;
    let ran = ended(run).await;
    assert_status(&ran, 76);
    assert!(stderr(&ran).contains(WARNING), "{ran:?}");
}
