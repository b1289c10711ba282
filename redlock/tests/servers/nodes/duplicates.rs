//! Two URLs that lead to one server, where connecting does not show that in time.

use std::assert_matches;

use redlock::{Cause, ExtendError, LockError};
use testkit::{Mode, Proxy, RedisCluster, RedisServer};

use crate::support::cli::{Notes, assert_status, ended, script, stderr};
use crate::support::{SECOND, builder_for, commands_run, status, unguarded};

/// Another address of `server`, which does not answer yet.
async fn alias(server: &RedisServer) -> (Proxy, String) {
    let proxy = Proxy::start(server.addr()).await;
    proxy.set(Mode::BlackHole);
    let url = format!("redis://{}", proxy.addr());
    (proxy, url)
}

#[tokio::test]
async fn a_lease_survives_a_late_duplicate_url_and_no_server_votes_twice() {
    let servers = RedisServer::fleet(2).await.unwrap();
    let (proxy, alias) = alias(&servers[0]).await;
    let builder = builder_for(&servers).nodes([&alias]);
    let redlock = builder
        .ttl(60 * SECOND)
        .max_ttl(60 * SECOND)
        .build()
        .unwrap();
    let guard = redlock.lock("job").await.unwrap();
    proxy.set(Mode::Forward);
    testkit::eventually(async || {
        matches!(status(&redlock, &alias), Some(Cause::SameServer { .. }))
    })
    .await;
    guard.extend(60 * SECOND).await.unwrap();

    servers[1].kill().await.unwrap();
    let alone = guard.extend(60 * SECOND).await;
    assert_matches!(alone, Err(ExtendError::Unavailable { .. }));
}

#[tokio::test]
async fn run_finishes_its_job_and_reports_both_urls_when_it_finds_a_duplicate_node() {
    let servers = RedisServer::fleet(2).await.unwrap();
    let (proxy, alias) = alias(&servers[0]).await;
    let notes = Notes::new();
    let work = format!("echo up > {}; {}", notes.quoted("up"), notes.until_end());
    let mut run = script(&servers, &["--ttl", "4s", "--grace", "200ms"], &work);
    let urls = [servers[0].url(), alias, servers[1].url()];
    let child = run.env("REDLOCK_NODES", urls.join(",")).spawn().unwrap();
    notes.lines("up", 1).await;
    proxy.set(Mode::Forward);
    // A renewal runs PTTL once. Five of them take longer than the ttl.
    let before = commands_run(&servers[1], "pttl").await;
    testkit::eventually(async || commands_run(&servers[1], "pttl").await >= before + 5).await;
    notes.end();
    let ended = ended(child).await;
    assert_status(&ended, 0);
    let said = stderr(&ended);
    assert!(said.contains(&urls[0]) && said.contains(&urls[1]), "{said}");
}

#[tokio::test]
async fn one_cluster_under_several_urls_is_a_permanent_error_and_not_contention() {
    let cluster = RedisCluster::start().await.unwrap();
    let shards = cluster.shards().iter();
    let urls = shards.map(|shard| format!("redis+cluster://{}", shard.addr()));
    let redlock = unguarded().nodes(urls).build().unwrap();
    let error = redlock.lock("job").wait(20 * SECOND).await.unwrap_err();
    let is_lasting = matches!(error, LockError::Unavailable { is_lasting, .. } if is_lasting);
    assert!(
        is_lasting && error.to_string().contains("in one URL"),
        "{error}"
    );
}
