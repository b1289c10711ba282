//! Nodes that hang for longer than their connection is kept get their releases afterwards.

use futures_util::future::try_join_all;
use testkit::{PATIENCE, RedisServer};

use crate::support::{LONG_TTL, SECOND, builder_for, command, lock_keys, millis, warm_up};

/// An extension and a heal reach a hanging node long after the lock was released.
#[tokio::test]
async fn a_late_heal_or_extend_leaves_no_key_behind() {
    let servers = RedisServer::fleet(5).await.unwrap();
    // Two nodes are down, so all others must answer in time, even on a busy machine.
    let redlock = builder_for(&servers)
        .node_timeout(millis(500))
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    warm_up(&redlock).await;
    for hang in [millis(300), 7 * SECOND] {
        let guard = redlock.lock("job").renew(false).await.unwrap();
        testkit::eventually(|| async { lock_keys(&servers).await.len() == 5 }).await;
        command(&servers[0], &["DEL", "job"]).await;
        servers[4].pause().await.unwrap();
        // The heal of node 0 waits for node 4 until the node timeout. By then node 0 hangs too.
        guard.extend(LONG_TTL).await.unwrap();
        servers[0].pause().await.unwrap();
        guard.extend(LONG_TTL).await.unwrap();
        tokio::time::sleep(millis(700)).await;
        drop(guard);
        tokio::time::sleep(hang).await;
        for node in [0, 4] {
            servers[node].resume().await.unwrap();
        }
        warm_up(&redlock).await;
        assert!(redlock.close(PATIENCE).await);
        testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
    }
}

#[tokio::test]
async fn locks_sent_to_a_hung_node_are_released_when_it_resumes() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = builder_for(&servers)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .restart_guard(redlock::RestartGuard::Off)
        .build()
        .unwrap();
    crate::support::warm_up(&redlock).await;
    servers[4].pause().await.unwrap();
    for cycle in 0..200 {
        redlock
            .try_lock(format!("cycle:{cycle}"))
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
    }
    // Longer than a silent connection is kept, so the releases travel on the next one.
    tokio::time::sleep(6 * SECOND).await;
    for cycle in 200..220 {
        redlock
            .try_lock(format!("cycle:{cycle}"))
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
    }
    servers[4].resume().await.unwrap();
    crate::support::warm_up(&redlock).await;
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

/// The ttl is short, so the test counts expired keys instead of measuring the time.
#[tokio::test]
async fn no_name_stays_blocked_after_a_majority_was_frozen_for_several_ttls() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let builder = builder_for(&servers).ttl(4 * SECOND).max_ttl(4 * SECOND);
    let redlock = builder.node_timeout(millis(50)).build().unwrap();
    warm_up(&redlock).await;
    for server in &servers[1..] {
        server.pause().await.unwrap();
    }
    // A server that wakes runs only the first of these calls, and then finds its connection closed.
    let names = || (0..200).map(|number| format!("order:{number}"));
    for name in names() {
        tokio::spawn(redlock.try_lock(name));
        tokio::time::sleep(millis(1)).await;
    }
    assert!(redlock.close(PATIENCE).await, "the releases have expired");
    for server in &servers[1..] {
        server.resume().await.unwrap();
    }
    try_join_all(names().map(|name| redlock.lock(name)))
        .await
        .unwrap();
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
    for server in &servers {
        let stats = command(server, &["INFO", "stats"]).await;
        assert!(stats.text().unwrap().contains("expired_keys:0\r"));
    }
}
