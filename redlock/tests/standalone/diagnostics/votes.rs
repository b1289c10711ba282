//! The library counts the nodes that vote, for the command and for health checks.

use std::time::Duration;

use redlock::Redlock;
use redlock::internals::Votes;
use tokio::time::sleep;

use crate::support::SECOND;
use crate::support::simulated::{process, three_nodes};

async fn votes(redlock: &Redlock) -> Votes {
    // Lets the connections notice what has happened.
    sleep(3 * SECOND).await;
    redlock.try_votes("health", 5 * SECOND).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn try_votes_counts_dead_nodes_as_silent_and_restarted_ones_as_voting_later() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    assert_eq!(votes(&redlock).await.voting(), 3);

    nodes[0].stop();
    let enough = votes(&redlock).await;
    assert_eq!((enough.voting(), enough.silent()), (2, 1));
    assert_eq!(enough.quorum_in(), Some(Duration::ZERO));

    nodes[1].stop();
    let too_few = votes(&redlock).await;
    assert!(!too_few.has_quorum() && too_few.quorum_in().is_none());

    nodes[1].start(false);
    // The next request makes the client connect again.
    votes(&redlock).await;
    let restarted = votes(&redlock).await;
    assert!(!restarted.has_quorum(), "{restarted:?}");
    sleep(restarted.quorum_in().unwrap()).await;
    assert!(votes(&redlock).await.has_quorum());
}
