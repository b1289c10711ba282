//! If a node cannot be reached, for example because of a typo in its URL, the others are enough,
//! and the log names it.

use std::time::{Duration, Instant};

use redlock::{Cause, Redlock};
use testkit::{RedisServer, Restart};
use tracing::Level;

use crate::support::{SECOND, builder_for, logs, millis, status};

/// Takes locks for this time. All must be granted.
async fn keep_locking(redlock: &Redlock, time: Duration) {
    let started = Instant::now();
    while started.elapsed() < time {
        redlock
            .lock("order:42")
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
        tokio::time::sleep(millis(20)).await;
    }
}

fn levels(node: &str) -> Vec<Level> {
    logs::about(node)
        .into_iter()
        .map(|(level, _)| level)
        .collect()
}

/// Waits until the log has the lines of `expected` about `node`. Then waits for several attempts to
/// connect, in which no line may be added.
async fn logged(redlock: &Redlock, node: &str, expected: &[Level]) {
    let started = Instant::now();
    while levels(node).len() < expected.len() && started.elapsed() < 10 * SECOND {
        keep_locking(redlock, millis(100)).await;
    }
    keep_locking(redlock, 3 * SECOND).await;
    assert_eq!(levels(node), expected, "{:#?}", logs::about(node));
}

#[tokio::test]
async fn each_outage_of_a_node_is_logged_once_and_so_is_its_end() {
    logs::keep();
    let servers = RedisServer::fleet(3).await.unwrap();
    let node = servers[2].url();
    servers[2].kill().await.unwrap();
    let redlock = builder_for(&servers).build().unwrap();
    logged(&redlock, &node, &[Level::WARN]).await;
    assert!(
        logs::about(&node)[0].1.contains("cannot connect"),
        "{:?}",
        logs::about(&node)
    );
    assert_eq!(status(&redlock, &node), Some(Cause::Refused));
    assert_eq!(status(&redlock, &servers[0].url()), None);

    servers[2].restart(Restart::Empty).await.unwrap();
    logged(&redlock, &node, &[Level::WARN, Level::INFO]).await;
    assert_eq!(status(&redlock, &node), None);

    servers[2].kill().await.unwrap();
    logged(&redlock, &node, &[Level::WARN, Level::INFO, Level::WARN]).await;
    assert_eq!(status(&redlock, &node), Some(Cause::Refused));
}

#[tokio::test]
async fn an_unresolvable_node_host_name_is_logged_once() {
    logs::keep();
    let servers = RedisServer::fleet(2).await.unwrap();
    let node = "redis://redis-3.invalid:6379";
    let redlock = builder_for(&servers).nodes([node]).build().unwrap();
    logged(&redlock, node, &[Level::WARN]).await;
    assert!(status(&redlock, node).is_some(), "it does not vote");
}
