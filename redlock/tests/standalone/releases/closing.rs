//! `close` waits for the releases that nodes still need.

use redlock::{Redlock, RestartGuard, SimNetwork, SimNode};

use crate::support::{SECOND, millis};

#[tokio::test(start_paused = true)]
async fn closing_waits_for_simulated_nodes_too() {
    let node = SimNode::new("node");
    let near = node.over(SimNetwork::new().latency(millis(1)..=millis(1)), 1);
    let builder = Redlock::builder()
        .node(near)
        .ttl(60 * SECOND)
        .max_ttl(60 * SECOND);
    let redlock = builder.restart_guard(RestartGuard::Off).build().unwrap();
    let guard = redlock.lock("order:42").await.unwrap();
    node.stop();
    drop(guard);
    let closing = tokio::spawn({
        let redlock = redlock.clone();
        async move { redlock.close(20 * SECOND).await }
    });
    tokio::time::sleep(5 * SECOND).await;
    assert!(!closing.is_finished(), "the node has not been told");
    node.start(true);
    assert!(closing.await.unwrap());
    assert!(node.is_empty());
}
