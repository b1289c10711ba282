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
async fn a_lock_waits_by_default_until_fresh_nodes_vote_however_long_leases_are() {
    for max_ttl in [SECOND, 10 * SECOND, 60 * SECOND] {
        let redlock = fresh().ttl(SECOND).max_ttl(max_ttl).build().unwrap();
        redlock.lock("job").await.unwrap().release().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_program_can_wait_until_a_quorum_votes() {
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
