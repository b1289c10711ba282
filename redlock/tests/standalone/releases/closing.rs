//! `close`, and the drop of a manager, wait for the releases that nodes still need.

use std::assert_matches;

use redlock::internals::{NodeStatus, Peers, Request, Responder};
use redlock::{Node, Redlock, RestartGuard, SimNetwork, SimNode};
use tracing::Level;

use crate::support::simulated::{linked_process, three_nodes};
use crate::support::{SECOND, count_lost, logs, millis, take_many};

#[tokio::test(start_paused = true)]
async fn close_waits_until_a_stopped_simulated_node_gets_its_release() {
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

#[tokio::test(start_paused = true)]
async fn close_waits_for_a_slow_node_although_a_quorum_has_the_release() {
    let nodes = three_nodes();
    let (redlock, links) = linked_process(&nodes, 1);
    let guard = redlock.lock("order:42").await.unwrap();
    links[2].set(SimNetwork::new().latency(millis(200)..=millis(200)));
    drop(guard);
    assert!(redlock.close(SECOND).await);
    assert!(nodes.iter().all(SimNode::is_empty));
}

/// Other tests of the process may close a manager too, but none with this many guards.
#[tokio::test(start_paused = true)]
async fn close_keeps_live_guards_valid_and_logs_a_warning_with_their_count() {
    logs::keep();
    let redlock = Redlock::builder().node(SimNode::new("a")).build().unwrap();
    let mut guards = take_many(&redlock, 35).await;
    guards.push(redlock.lock_shared("catalog").await.unwrap());
    guards.push(redlock.lock_shared("catalog").await.unwrap());
    guards.push(redlock.lock("once").renew(false).await.unwrap());
    assert!(redlock.close(SECOND).await);
    assert_eq!(count_lost(&guards), 0);
    let lines = logs::about("guards=38 ");
    assert_matches!(lines[..], [(Level::WARN, _)], "{lines:?}");

    drop(guards);
    assert!(redlock.close(SECOND).await);
    assert_eq!(logs::about("guards=38 ").len(), 1);
    assert_eq!(logs::about("guards=0 "), []);
}

/// A connected node that always owes the response to a release.
#[derive(Debug)]
struct Behind;

impl Node for Behind {
    fn name(&self) -> &str {
        "behind"
    }

    fn join(&self, _: &Peers) {}

    fn send(&self, _: Request, _: Responder) {}

    fn status(&self) -> NodeStatus {
        let mut status = NodeStatus::default();
        status.undelivered = 1;
        status
    }
}

#[tokio::test]
async fn a_dropped_manager_gives_up_on_a_release_after_the_node_timeout() {
    let builder = Redlock::builder().node(Behind).node_timeout(millis(100));
    let redlock = builder.build().unwrap();
    let started = std::time::Instant::now();
    let dropping = std::thread::spawn(|| drop(redlock));
    testkit::eventually(async || dropping.is_finished()).await;
    assert!(started.elapsed() >= millis(100));
}
