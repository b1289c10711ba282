//! Nodes that hang, die or come back, and the errors about them.

use std::assert_matches;

use redlock::{Cause, LockError};
use testkit::{RedisServer, Restart};

use crate::support::{SECOND, connected, millis, with_default_timeout};

#[tokio::test]
async fn try_lock_fails_as_unavailable_without_hanging_when_two_of_four_nodes_are_dead() {
    let servers = RedisServer::fleet(4).await.unwrap();
    let redlock = with_default_timeout(&servers).await;
    for server in &servers[..2] {
        server.kill().await.unwrap();
    }
    // The limit is below the ttl, whose end would also end the attempt.
    let error = tokio::time::timeout(8 * SECOND, redlock.try_lock("order:42"))
        .await
        .unwrap();
    assert_matches!(error, Err(LockError::Unavailable { .. }));
}

#[tokio::test]
async fn a_waiting_lock_request_succeeds_when_the_nodes_return_after_an_outage() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = with_default_timeout(&servers).await;
    for server in &servers {
        server.kill().await.unwrap();
    }
    let error = redlock.lock("order:42").wait(millis(50)).await.unwrap_err();
    let LockError::TimedOut { last, .. } = error else {
        panic!("{error:?}")
    };
    assert_matches!(*last, LockError::Unavailable { .. }, "{last:?}");
    let waiting = tokio::spawn(redlock.lock("order:42").wait(20 * SECOND).into_future());
    for server in &servers {
        server.restart(Restart::Empty).await.unwrap();
    }
    waiting.await.unwrap().unwrap().release().await.unwrap();
}

/// If the nodes did not answer, the error is an outage, even with a very short ttl.
#[tokio::test]
async fn hung_nodes_are_reported_as_unavailable_even_with_a_very_short_ttl() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    for server in &servers {
        server.pause().await.unwrap();
    }
    let error = redlock
        .try_lock("order:42")
        .ttl(millis(100))
        .await
        .unwrap_err();
    for server in &servers {
        server.resume().await.unwrap();
    }
    let LockError::Unavailable { nodes, .. } = &error else {
        panic!("{error:?}")
    };
    assert!(
        nodes.len() == 3 && nodes.iter().all(|node| node.cause == Cause::Timeout),
        "{error}"
    );
}
