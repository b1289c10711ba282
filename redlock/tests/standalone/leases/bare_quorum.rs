//! A lease that was won on a bare quorum soon reaches the other nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use redlock::internals::{Peers, Request, Responder};
use redlock::{Guard, LossReason, Node, Redlock, SimNetwork, SimNode};
use tokio::time::sleep;

use crate::support::{SECOND, millis, unguarded};

fn manager(nodes: &[SimNode]) -> Redlock {
    let builder = unguarded().nodes(nodes);
    builder.build().unwrap()
}

fn three() -> [SimNode; 3] {
    ["a", "b", "c"].map(SimNode::new)
}

/// Stops one of the first two nodes before the first renewal.
async fn assert_survives(guard: &Guard, nodes: &[SimNode]) {
    sleep(SECOND).await;
    nodes[0].stop();
    sleep(30 * SECOND).await;
    assert!(guard.is_valid());
}

#[tokio::test(start_paused = true)]
async fn a_lease_won_while_a_rival_held_one_node_survives_the_failure_of_another() {
    for is_reader in [false, true] {
        let nodes = three();
        let obstacle = manager(&nodes[2..]).lock("job").await.unwrap();
        let redlock = manager(&nodes);
        let request = if is_reader {
            redlock.lock_shared("job")
        } else {
            redlock.lock("job")
        };
        let guard = request.await.unwrap();
        sleep(millis(500)).await;
        drop(obstacle);
        assert_survives(&guard, &nodes).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_lease_won_while_one_node_was_down_survives_the_failure_of_another() {
    let nodes = three();
    nodes[2].stop();
    let guard = manager(&nodes).lock("job").await.unwrap();
    sleep(millis(500)).await;
    nodes[2].start(true);
    assert_survives(&guard, &nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_handed_over_lease_on_a_bare_quorum_survives_a_node_failure() {
    let nodes = three();
    let obstacle = manager(&nodes[2..]).lock("job").await.unwrap();
    let redlock = manager(&nodes);
    let before = redlock.lock("job").await.unwrap();
    let [first, second] = [(); 2].map(|()| tokio::spawn(redlock.lock("job")));
    sleep(millis(1)).await;
    drop(before);
    drop(first.await.unwrap().unwrap());
    let guard = second.await.unwrap().unwrap();
    assert_eq!(
        nodes[0].counts().grants,
        2,
        "the third lease was handed over"
    );
    drop(obstacle);
    assert_survives(&guard, &nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_lease_without_renewal_is_not_prolonged_although_a_node_lacks_it() {
    let nodes = three();
    let obstacle = manager(&nodes[2..]).lock("job").await.unwrap();
    let redlock = manager(&nodes);
    let _guard = redlock.lock("job").renew(false).await.unwrap();
    sleep(SECOND).await;
    drop(obstacle);
    sleep(9 * SECOND + millis(1)).await;
    assert!(nodes.iter().all(SimNode::is_empty));
}

#[tokio::test(start_paused = true)]
async fn a_lease_is_lost_and_not_restored_after_another_client_has_held_the_lock() {
    let nodes = three();
    let obstacle = manager(&nodes[2..]).lock("job").await.unwrap();
    let (first, second) = (manager(&nodes), manager(&nodes));
    let guard = first.lock("job").await.unwrap();
    sleep(millis(10)).await;
    drop(obstacle);
    nodes[1].stop();
    nodes[1].start(false);
    let other = second.lock("job").await.unwrap();
    other.release().await.unwrap();
    assert_eq!(nodes[2].counts().heals, 0, "no heal came before the other");

    let loss = tokio::time::timeout(30 * SECOND, guard.lost()).await;
    assert_eq!(loss, Ok(LossReason::Quorum));
    assert_eq!(nodes[2].counts().heals, 0);
}

/// A node that counts the extensions that it gets.
#[derive(Debug)]
struct Counting {
    node: SimNode,
    extensions: Arc<AtomicUsize>,
}

impl Node for Counting {
    fn name(&self) -> &str {
        self.node.name()
    }

    fn join(&self, peers: &Peers) {
        self.node.join(peers);
    }

    fn send(&self, request: Request, responder: Responder) {
        if matches!(request, Request::Extend { .. }) {
            self.extensions.fetch_add(1, Ordering::SeqCst);
        }
        self.node.send(request, responder);
    }
}

/// Returns how often a lock of `readers` is extended before its first regular renewal.
async fn early_renewals([a, b, c]: [SimNode; 3], readers: usize) -> usize {
    let extensions = Arc::new(AtomicUsize::new(0));
    let counting = Counting {
        node: a.clone(),
        extensions: Arc::clone(&extensions),
    };
    let builder = unguarded().node(counting).node(b);
    let redlock = builder.node(c).build().unwrap();
    let readers = (0..readers).map(|_| tokio::spawn(redlock.lock_shared("job")));
    let mut guards = Vec::new();
    for reader in readers.collect::<Vec<_>>() {
        guards.push(reader.await.unwrap().unwrap());
    }
    assert_eq!(a.counts().grants, 1, "the readers share a claim");
    sleep(2 * SECOND).await;
    assert!(guards.iter().all(|guard| guard.is_valid()));
    extensions.load(Ordering::SeqCst)
}

#[tokio::test(start_paused = true)]
async fn renewals_are_not_early_if_every_node_has_granted_or_is_down_or_silent() {
    assert_eq!(early_renewals(three(), 1).await, 0);

    // Only a node behind a network has a connection that can be down.
    let mut nodes = three();
    nodes[2] = nodes[2].over(SimNetwork::new(), 1);
    nodes[2].stop();
    assert_eq!(early_renewals(nodes, 1).await, 0);

    let mut nodes = three();
    nodes[2] = nodes[2].over(SimNetwork::new().latency(3 * SECOND..=3 * SECOND), 1);
    assert_eq!(early_renewals(nodes, 1).await, 0);
}

#[tokio::test(start_paused = true)]
async fn early_renewals_of_a_bare_quorum_lease_back_off_and_are_shared_by_readers() {
    for readers in [1, 20] {
        let nodes = three();
        let _obstacle = manager(&nodes[2..]).lock("job").await.unwrap();
        let renewals = early_renewals(nodes, readers).await;
        assert!((1..=10).contains(&renewals), "{renewals} for {readers}");
    }
}
