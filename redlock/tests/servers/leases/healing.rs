//! Leases survive the loss of nodes that granted them, and never come back after their end.

use redlock::{LockError, LossReason};
use testkit::{PATIENCE, RedisServer, Restart};

use crate::support::{
    LONG_TTL, SECOND, command, connected, lock_keys, logs, long_lived, millis, warm_up,
};

#[tokio::test]
async fn a_held_lock_survives_a_rolling_restart_of_every_node() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let (redlock, contender) = (long_lived(&servers).await, long_lived(&servers).await);
    let guard = redlock.lock("job").ttl(10 * SECOND).await.unwrap();
    guard.renew_fast();
    testkit::eventually(|| async { lock_keys(&servers).await.len() == 5 }).await;
    let ours = command(&servers[0], &["GET", "job"])
        .await
        .text()
        .unwrap()
        .as_bytes()
        .to_vec();
    let rival = contender.clone();
    let contended = tokio::spawn(async move {
        for _ in 0.. {
            match rival.try_lock("job").ttl(3 * SECOND).await {
                Ok(_) => return "another client got the lock",
                Err(LockError::Contended { .. } | LockError::Unavailable { .. }) => {}
                Err(_) => return "neither contended nor unavailable",
            }
            tokio::time::sleep(millis(20)).await;
        }
        "unreachable"
    });
    for (node, server) in servers.iter().enumerate() {
        server.restart(Restart::Empty).await.unwrap();
        testkit::eventually(|| async {
            let inspection = redlock.inspect("job").await;
            inspection.nodes[node].state.value() == Some(&ours[..])
        })
        .await;
        assert!(
            !contended.is_finished(),
            "{node}: {}",
            contended.await.unwrap()
        );
        assert!(guard.is_valid(), "after node {node}");
    }
    assert!(guard.is_valid());
    let inspection = redlock.inspect("job").await;
    let held = inspection
        .nodes
        .iter()
        .filter(|node| node.state.value() == Some(&ours[..]))
        .count();
    assert!(held >= 4, "{inspection}");
    assert!(!contended.is_finished(), "{}", contended.await.unwrap());
    contended.abort();
    let _ = contended.await;
    assert!(contender.close(PATIENCE).await);
    // From here on, only the release can remove the keys.
    guard.extend(LONG_TTL).await.unwrap();
    guard.release().await.unwrap();
    assert!(redlock.close(PATIENCE).await);
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}

#[tokio::test]
async fn renewal_restores_the_lost_keys_of_a_multi_key_lock_all_or_none() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let guard = redlock.lock(["a", "b"]).renew(false).await.unwrap();
    testkit::eventually(|| async { servers[0].keys("[ab]").await.len() == 2 }).await;
    command(&servers[0], &["DEL", "a"]).await;
    guard.extend(LONG_TTL).await.unwrap();
    testkit::eventually(|| async { servers[0].keys("[ab]").await.len() == 2 }).await;

    command(&servers[0], &["DEL", "a"]).await;
    command(&servers[0], &["SET", "b", "another"]).await;
    guard.extend(LONG_TTL).await.unwrap();
    guard.extend(LONG_TTL).await.unwrap();
    assert_eq!(
        servers[0].keys("[ab]").await,
        ["b"],
        "another's key stops the heal of both"
    );
    drop(guard);
    assert!(redlock.close(PATIENCE).await);
    assert_eq!(lock_keys(&servers).await, ["b"]);
}

#[tokio::test]
async fn restoring_a_lease_on_a_restarted_node_also_restores_its_fencing_counter() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let guard = redlock.lock("job").await.unwrap();
    guard.renew_fast();
    servers[0].restart(Restart::Empty).await.unwrap();
    testkit::eventually(|| async { servers[0].keys("job").await.len() == 1 }).await;
    let counter = command(&servers[0], &["GET", "redlock:fence:{job}"]).await;
    assert_eq!(counter.text(), Some(guard.fence().to_string().as_str()));
}

#[tokio::test]
async fn an_expired_lease_is_not_resurrected() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let guard = redlock
        .lock("job")
        .ttl(millis(300))
        .renew(false)
        .await
        .unwrap();
    assert_eq!(guard.lost().await, LossReason::Deadline);
    assert!(guard.extend(LONG_TTL).await.is_err());
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

/// The node got the heal but not the acquire. So it must also get the release.
#[tokio::test]
async fn a_release_also_reaches_a_node_that_got_the_lease_only_by_renewal() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    servers[2].kill().await.unwrap();
    // Until the node counts as down, a request might have reached it.
    testkit::eventually(|| async {
        redlock.inspect("job").await.nodes[2]
            .to_string()
            .contains("refused")
    })
    .await;
    let guard = redlock.lock("job").renew(false).await.unwrap();
    servers[2].restart(Restart::Empty).await.unwrap();
    warm_up(&redlock).await;
    guard.extend(LONG_TTL).await.unwrap();
    testkit::eventually(|| async { servers[2].keys("job").await.len() == 1 }).await;
    drop(guard);
    assert!(redlock.close(PATIENCE).await);
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}

#[tokio::test]
async fn the_restart_of_a_node_logs_a_few_lines_however_many_leases_are_healed() {
    logs::keep();
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let mut guards = Vec::new();
    for number in 0..100 {
        let guard = redlock.lock(format!("healed:{number}")).await.unwrap();
        guard.renew_fast();
        guards.push(guard);
    }
    let earlier = logs::about(&servers[0].url()).len();
    servers[0].restart(Restart::Empty).await.unwrap();
    testkit::eventually(async || lock_keys(&servers[..1]).await.len() == guards.len()).await;
    // Give the lines time to appear, because another thread writes them.
    tokio::time::sleep(millis(100)).await;
    let lines = [logs::about("healed:"), logs::about(&servers[0].url())].concat();
    assert!(lines.len() <= earlier + 4, "{lines:?}");
}
