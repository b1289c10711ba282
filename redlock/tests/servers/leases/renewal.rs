//! Renewal: a held lock stays held, a lost one is reported, and an ended one stays ended.

use std::assert_matches;
use std::time::Instant;

use futures_util::future::try_join_all;
use redlock::{ExtendError, Guard, LossReason};
use testkit::{PATIENCE, RedisServer, Restart};

use crate::support::{LONG_TTL, SECOND, builder_for, command, long_lived, warmed_up};

/// If half of the nodes lose the key, renewal continues. If one more loses it, no quorum holds it,
/// and the lease is lost at once.
#[tokio::test]
async fn a_lease_that_a_quorum_no_longer_holds_is_lost_before_its_deadline() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = long_lived(&servers).await;
    let guard = redlock.lock("job").await.unwrap();
    for server in &servers[..2] {
        testkit::eventually(|| async { !server.keys("job").await.is_empty() }).await;
        command(server, &["DEL", "job"]).await;
    }
    guard
        .extend(LONG_TTL)
        .await
        .expect("three of five still hold it");
    for server in &servers[..3] {
        command(server, &["SET", "job", "another"]).await;
    }
    let extended = guard.extend(LONG_TTL).await;
    assert_matches!(extended, Err(ExtendError::Lost(LossReason::Quorum)));
    assert!(!guard.is_valid());
    assert_eq!(guard.lost().await, LossReason::Quorum);
    assert_eq!(
        servers[3].keys("job").await,
        ["job"],
        "a failed extend deletes nothing"
    );
    drop(guard);
    assert!(redlock.close(PATIENCE).await);
    assert_eq!(
        servers[2].keys("job").await,
        ["job"],
        "another's key is not touched"
    );
}

/// An extension needs a quorum of all nodes, not only of those that granted the lock.
#[tokio::test]
async fn an_extension_needs_a_quorum_of_all_nodes() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = long_lived(&servers).await;
    for server in &servers[..2] {
        server.kill().await.unwrap();
    }
    let guard = redlock.lock("job").renew(false).await.unwrap();
    testkit::eventually(|| async { !servers[4].keys("job").await.is_empty() }).await;
    servers[4].kill().await.unwrap();
    let extended = guard.extend(LONG_TTL).await;
    assert_matches!(extended, Err(ExtendError::Unavailable { .. }));
    assert!(guard.is_valid(), "an outage during an extension is no loss");
    for server in &servers[..2] {
        server.restart(Restart::Empty).await.unwrap();
    }
}

/// A few hundred commands renew four thousand leases.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn renewals_of_many_leases_are_batched_into_few_commands() {
    const LEASES: usize = 4_000;
    let server = RedisServer::start().await.unwrap();
    // Long enough to survive a busy machine. The leases are taken at once, so that they fall due
    // together at any speed.
    let ttl = 45 * SECOND;
    let builder = builder_for(std::slice::from_ref(&server)).node_timeout(ttl / 3);
    let redlock = warmed_up(builder.ttl(ttl).max_ttl(ttl)).await;
    let lock = |lease| redlock.lock(format!("lease:{lease}")).into_future();
    let guards = try_join_all((0..LEASES).map(lock)).await.unwrap();
    let taken = Instant::now();
    command(&server, &["CONFIG", "RESETSTAT"]).await;
    let counts = async || {
        let stats = command(&server, &["INFO", "commandstats"]).await;
        let stats = stats.text().unwrap().to_owned();
        let count = |name: &str| -> usize {
            let calls = |line: &str| line.strip_prefix(name)?.split(',').next()?.parse().ok();
            stats.lines().find_map(calls).unwrap_or(0)
        };
        // Each renewal reads the owner of the key. Other operations do not.
        (count("cmdstat_get:calls="), count("cmdstat_evalsha:calls="))
    };
    let is_renewed = |guard: &Guard| taken.elapsed() + guard.validity() > ttl;
    testkit::eventually(async || counts().await.0 >= LEASES && guards.iter().all(is_renewed)).await;
    let (renewals, commands) = counts().await;
    println!("{renewals} renewals in {commands} commands");
    assert!(
        commands * 4 < renewals,
        "{renewals} renewals in {commands} commands"
    );
    assert!(guards.iter().all(|guard| guard.is_valid()));
}
