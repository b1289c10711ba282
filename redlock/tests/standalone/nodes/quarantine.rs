//! Waiting for nodes that have just started, with a paused clock.

use redlock::{Redlock, SimNode};

use crate::support::SECOND;

/// Three in-process nodes that have just started.
fn fresh() -> redlock::Builder {
    (0..3).fold(Redlock::builder(), |builder, number| {
        let node = SimNode::new(format!("node-{number}"));
        node.stop();
        node.start(false);
        builder.node(node)
    })
}

#[tokio::test(start_paused = true)]
async fn the_default_wait_outlasts_the_quarantine_of_new_nodes_for_any_max_ttl() {
    for max_ttl in [SECOND, 10 * SECOND, 60 * SECOND] {
        let redlock = fresh().ttl(SECOND).max_ttl(max_ttl).build().unwrap();
        redlock.lock("job").await.unwrap().release().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn ready_waits_until_a_quorum_of_nodes_has_left_quarantine() {
    let redlock = fresh().ttl(SECOND).max_ttl(30 * SECOND).build().unwrap();
    assert!(!redlock.ready(30 * SECOND).await);
    assert!(redlock.ready(2 * SECOND).await);
    redlock
        .try_lock("job")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}
