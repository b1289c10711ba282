//! Nodes that hang for longer than their connection is kept get their releases afterwards.

use testkit::{PATIENCE, RedisServer};

use crate::support::{LONG_TTL, SECOND, command, lock_keys, millis, over, warm_up};

/// An extension and a heal reach a hanging node long after the lock was released.
#[tokio::test]
async fn a_late_heal_or_extend_leaves_no_key_behind() {
    let servers = RedisServer::fleet(5).await.unwrap();
    // Two nodes are down, so all others must answer in time, even on a busy machine.
    let redlock = over(&servers)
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
    let redlock = over(&servers)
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
