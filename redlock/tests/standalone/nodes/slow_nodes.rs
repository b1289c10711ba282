//! Locks, errors and `preflight` with slow nodes. The nodes are simulated, so that delays are
//! exact.

use std::assert_matches;
use std::time::Duration;

use redlock::{Cause, Redlock, RestartGuard, SimLink, SimNetwork, SimNode};

use crate::support::{SECOND, millis, warm_up};

/// A manager connects before its first lock. This takes as long as the answers, not as long as the
/// timeout.
#[tokio::test(start_paused = true)]
async fn the_first_lock_does_not_wait_out_the_node_timeout_when_nodes_respond() {
    let builder = Redlock::builder()
        .node(SimNode::new("one"))
        .node(SimNode::new("two"))
        .node(SimNode::new("three"));
    let redlock = builder
        .node_timeout(SECOND)
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    let asked = tokio::time::Instant::now();
    let guard = redlock.lock("order:42").await.unwrap();
    assert!(asked.elapsed() < millis(100), "{:?}", asked.elapsed());
    guard.release().await.unwrap();
}

fn network(one_way: Duration) -> SimNetwork {
    SimNetwork::new().latency(one_way..=one_way)
}

/// A manager with a fixed node timeout of 50 ms.
fn at_distance(node: &SimNode, one_way: Duration) -> (Redlock, SimLink) {
    let node = node.over(network(one_way), 1);
    let link = node.link();
    let builder = Redlock::builder().node(node).node_timeout(millis(50));
    (builder.build().unwrap(), link)
}

#[tokio::test(start_paused = true)]
async fn preflight_tolerates_two_late_responses_but_not_three() {
    for (late, ineligible) in [(2, None), (3, Some(Cause::Timeout))] {
        let (redlock, link) = at_distance(&SimNode::new("a"), millis(1));
        warm_up(&redlock).await;
        link.set(network(millis(30)));
        let recover = async {
            // The report takes 60 ms. The network recovers just before the last late attempt ends.
            tokio::time::sleep(millis(60 + late * 50 - 5)).await;
            link.set(network(millis(1)));
        };
        let (preflight, ()) = tokio::join!(redlock.preflight(), recover);
        assert_eq!(
            preflight.nodes[0].ineligible, ineligible,
            "{late} late answers: {preflight}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn preflight_warns_that_a_restarted_node_is_too_slow() {
    let node = SimNode::new("a");
    node.stop();
    node.start(false);
    let preflight = at_distance(&node, millis(100)).0.preflight().await;
    assert_matches!(
        preflight.nodes[0].ineligible,
        Some(Cause::Quarantined { .. }),
        "{preflight}"
    );
    assert!(
        preflight
            .warnings
            .iter()
            .any(|warning| warning.contains("is too slow")),
        "{preflight}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_timeout_error_after_a_slow_connect_reports_the_total_wait() {
    let (redlock, _) = at_distance(&SimNode::new("a"), millis(800));
    let error = redlock.try_lock("order:42").await.unwrap_err();
    assert!(
        error.to_string().contains("no response within 2050ms"),
        "{error}"
    );
}

/// At some distances the connection comes up just before the node timeout, and the answer arrives
/// just after it.
#[tokio::test(start_paused = true)]
async fn the_first_try_lock_succeeds_at_every_distance_within_the_node_timeout() {
    let mut refused = Vec::new();
    for one_way in (0..25).map(millis) {
        let (redlock, _) = at_distance(&SimNode::new("a"), one_way);
        refused.extend(
            redlock
                .try_lock("order:42")
                .await
                .err()
                .map(|error| format!("{one_way:?}: {error}")),
        );
    }
    assert!(refused.is_empty(), "{refused:#?}");
}

#[tokio::test(start_paused = true)]
async fn a_try_lock_succeeds_if_its_connection_breaks_and_comes_up_again() {
    let mut refused = Vec::new();
    for one_way in (2..25).map(millis) {
        let (redlock, link) = at_distance(&SimNode::new("a"), one_way);
        warm_up(&redlock).await;
        let reset = async {
            tokio::time::sleep(millis(1)).await;
            link.reset();
        };
        let (answer, ()) = tokio::join!(redlock.try_lock("order:42"), reset);
        refused.extend(answer.err().map(|error| format!("{one_way:?}: {error}")));
    }
    assert!(refused.is_empty(), "{refused:#?}");
}

#[tokio::test(start_paused = true)]
async fn a_try_lock_succeeds_if_its_connection_breaks_while_the_token_is_written_back() {
    let nodes = ["a", "b"].map(SimNode::new);
    // Afterwards the two nodes grant different tokens.
    let (other, _) = at_distance(&nodes[0], millis(1));
    other
        .lock("order:42")
        .fence_floor(redlock::MAX_FENCE_FLOOR)
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    let [a, b] = nodes.map(|node| node.over(network(millis(20)), 1));
    let link = b.link();
    let redlock = Redlock::builder().node(a).node(b).build().unwrap();
    warm_up(&redlock).await;
    let reset = async {
        // The second round begins after 40 ms.
        tokio::time::sleep(millis(50)).await;
        link.reset();
    };
    let (answer, ()) = tokio::join!(redlock.try_lock("order:42"), reset);
    assert!(answer.unwrap().fence().get() > redlock::MAX_FENCE_FLOOR);
}
