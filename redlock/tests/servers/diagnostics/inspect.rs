//! `inspect` shows the state of a lock on each node.

use std::assert_matches;

use redlock::NodeState;
use testkit::RedisServer;

use crate::support::{connected, lock_keys};

#[tokio::test]
async fn inspect_tells_free_held_and_failed_apart() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let guard = redlock.lock("order:42").await.unwrap();
    testkit::eventually(|| async { lock_keys(&servers).await.len() == 3 }).await;
    crate::support::command(&servers[1], &["DEL", "order:42"]).await;
    servers[2].kill().await.unwrap();
    let inspection = redlock.inspect("order:42").await;
    let NodeState::Held {
        value, remaining, ..
    } = &inspection.nodes[0].state
    else {
        panic!("{inspection}")
    };
    assert!(remaining.is_some(), "{inspection}");
    let owner = format!(":{}:", std::process::id());
    assert!(
        String::from_utf8_lossy(value).contains(&owner),
        "{inspection}"
    );
    assert_eq!(inspection.nodes[1].state, NodeState::Free, "{inspection}");
    assert_matches!(
        inspection.nodes[2].state,
        NodeState::Error(_),
        "{inspection}"
    );
    drop(guard);

    let refused = redlock.inspect("x".repeat(2_000)).await;
    assert!(refused.to_string().contains("2000 bytes long"), "{refused}");
}
