//! A restarted node is healed only by a lease that outlasts its restart guard.

use redlock::{Redlock, SimLink, SimNetwork, SimNode};
use tokio::time::{Instant, sleep, sleep_until};

use crate::support::simulated::{process, three_nodes};
use crate::support::{SECOND, millis};

/// The ttl and the node timeout of all clients, in milliseconds. So one attempt can outlast a
/// lease.
const TTL: u64 = 3_000;

fn latency(one_way: u64) -> SimNetwork {
    SimNetwork::new().latency(millis(one_way)..=millis(one_way))
}

/// Returns a connected manager, and its link to each node.
async fn client(nodes: &[SimNode], seed: u64) -> (Redlock, Vec<SimLink>) {
    let handles: Vec<_> = nodes.iter().map(|it| it.over(latency(1), seed)).collect();
    let links = handles.iter().map(SimNode::link).collect();
    let builder = Redlock::builder().ttl(millis(TTL)).max_ttl(millis(TTL));
    let builder = builder.node_timeout(millis(TTL)).simulation(seed);
    let builder = builder.nodes(handles);
    let redlock = builder.build().unwrap();
    assert!(redlock.ready(SECOND).await);
    (redlock, links)
}

/// The steps are those under "Why a restart is safe" in `docs/proofs.md`.
#[tokio::test(start_paused = true)]
async fn a_restarted_node_never_counts_for_both_the_holder_and_a_slow_rival() {
    let nodes = three_nodes();
    let (a, links_of_a) = client(&nodes, 1).await;
    let (b, links_of_b) = client(&nodes, 2).await;
    let (only_third, _) = client(&nodes[2..], 3).await;
    let obstacle = only_third.lock("job").await.unwrap();
    let held = a.lock("job").renew(false).await.unwrap();
    sleep(millis(20)).await;
    obstacle.release().await.unwrap();

    let start = Instant::now();
    let at = |time| sleep_until(start + millis(time));
    let renewals = async {
        // The heal waits for the slow response of the first node.
        links_of_a[0].set(latency(500));
        held.extend(millis(TTL)).await.unwrap();
        at(1_500).await;
        links_of_a[0].set(latency(1));
        links_of_a[1].set(latency(1).request_loss(1.0));
        // It succeeds only if the third node was healed.
        let _ = held.extend(millis(TTL)).await;
    };
    let slow_attempt = async {
        at(500).await;
        links_of_b[1].set(latency(2_600));
        let second = b.try_lock("job").renew(false).await.unwrap();
        assert!(second.is_valid() && !held.is_valid());
    };
    let restart = async {
        at(600).await;
        nodes[2].stop();
        nodes[2].start(false);
        at(3_099).await;
        links_of_b[1].set(latency(1));
    };
    tokio::join!(renewals, slow_attempt, restart);
}

#[tokio::test(start_paused = true)]
async fn a_lease_is_restored_on_a_restarted_node_before_its_quarantine_ends() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    let _guard = redlock.lock("job").await.unwrap();
    nodes[2].stop();
    nodes[2].start(false);
    sleep(7 * SECOND).await;
    assert!(!nodes[2].is_empty());
    assert!(redlock.node_status()[2].1.is_some());
}
