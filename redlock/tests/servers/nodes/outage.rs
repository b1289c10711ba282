//! Nodes that hang, die or come back, and the errors about them.

use redlock::{Cause, LockError};
use testkit::{PATIENCE, RedisServer, Restart};

use crate::support::{SECOND, connected, impatient, millis};

#[tokio::test]
async fn two_dead_nodes_of_four_are_an_answer() {
    let servers = RedisServer::fleet(4).await.unwrap();
    let redlock = impatient(&servers).await;
    for server in &servers[..2] {
        server.kill().await.unwrap();
    }
    let error = tokio::time::timeout(PATIENCE, redlock.try_lock("order:42"))
        .await
        .unwrap();
    assert!(
        matches!(error, Err(LockError::Unavailable { .. })),
        "{error:?}"
    );
}

#[tokio::test]
async fn an_outage_is_waited_out() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = impatient(&servers).await;
    for server in &servers {
        server.kill().await.unwrap();
    }
    let error = redlock.lock("order:42").wait(millis(50)).await.unwrap_err();
    let LockError::TimedOut { last, .. } = error else {
        panic!("{error:?}")
    };
    assert!(matches!(*last, LockError::Unavailable { .. }), "{last:?}");
    let waiting = tokio::spawn(redlock.lock("order:42").wait(20 * SECOND).into_future());
    for server in &servers {
        server.restart(Restart::Empty).await.unwrap();
    }
    waiting.await.unwrap().unwrap().release().await.unwrap();
}

/// If the nodes did not answer, the error is an outage, even with a very short ttl.
#[tokio::test]
async fn silence_within_a_short_ttl_is_an_outage() {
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
