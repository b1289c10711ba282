//! The delay that hung and dead nodes cause.

use std::time::Instant;

use redlock::{Cause, LockError};
use testkit::RedisServer;

use crate::support::{SECOND, builder_for, millis, with_default_timeout};

#[tokio::test]
async fn with_three_dead_nodes_of_five_try_lock_fails_fast_and_lists_each_node() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = with_default_timeout(&servers).await;
    for server in &servers[..3] {
        server.kill().await.unwrap();
    }
    for attempt in 0..3 {
        let start = Instant::now();
        let error = redlock.try_lock("order:42").await.unwrap_err();
        assert!(
            start.elapsed() < millis(250),
            "attempt {attempt}: {:?}",
            start.elapsed()
        );
        let LockError::Unavailable { nodes, .. } = &error else {
            panic!("{error:?}")
        };
        for server in &servers[..3] {
            let failure = nodes.iter().find(|failure| failure.node == server.url());
            assert_eq!(failure.expect("named").cause, Cause::Refused, "{error}");
        }
        assert_eq!(nodes.len(), 3, "{error}");
    }
}

#[tokio::test]
async fn with_three_hung_nodes_of_five_try_lock_fails_fast_with_timeouts() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = with_default_timeout(&servers).await;
    for server in &servers[..3] {
        server.pause().await.unwrap();
    }
    let start = Instant::now();
    let error = redlock.try_lock("order:42").await.unwrap_err();
    assert!(start.elapsed() < millis(250), "{:?}", start.elapsed());
    let LockError::Unavailable { nodes, .. } = &error else {
        panic!("{error:?}")
    };
    assert!(
        nodes.iter().all(|failure| failure.cause == Cause::Timeout),
        "{error}"
    );
    assert_eq!(nodes.len(), 3, "{error}");
}

/// One node of five accepts connections, and never answers.
#[tokio::test]
async fn the_first_lock_waits_for_a_quorum_only() {
    let servers = RedisServer::fleet(5).await.unwrap();
    servers[4].pause().await.unwrap();
    let redlock = builder_for(&servers)
        .node_timeout(8 * SECOND)
        .build()
        .unwrap();
    let asked = Instant::now();
    let guard = redlock.lock("order:42").await.unwrap();
    let waited = asked.elapsed();
    assert!(waited < SECOND, "it waited {waited:?} for the hung node");
    guard.release().await.unwrap();
}
