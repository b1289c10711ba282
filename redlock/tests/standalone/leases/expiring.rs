//! A lease says in time that it is about to end. The clock is paused.

use std::time::Duration;

use futures_util::FutureExt as _;
use redlock::{LossReason, Redlock, SimNetwork, SimNode};
use tokio::time::{Instant, sleep, timeout};

use crate::support::{SECOND, millis, unguarded};

const MARGIN: Duration = Duration::from_secs(3);

fn simulated() -> (Redlock, SimNode) {
    let node = SimNode::new("a");
    (unguarded().node(node.clone()).build().unwrap(), node)
}

#[track_caller]
fn assert_is_margin(validity: Duration) {
    // Timers have a resolution of a millisecond.
    let expected = MARGIN - millis(2)..=MARGIN;
    assert!(expected.contains(&validity), "{validity:?}");
}

#[tokio::test(start_paused = true)]
async fn expiring_does_not_resolve_while_the_lease_is_renewed() {
    let (redlock, _node) = simulated();
    let guard = redlock.lock("job").ttl(10 * SECOND).await.unwrap();
    let half_the_ttl = guard.expiring(5 * SECOND);
    assert!(timeout(600 * SECOND, half_the_ttl).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn expiring_resolves_a_full_margin_before_the_deadline_when_the_node_hangs() {
    let node = SimNode::new("a").over(SimNetwork::new(), 1);
    let network = node.link();
    let redlock = unguarded().node(node).build().unwrap();
    let guard = redlock.lock("job").await.unwrap();
    let waiter = tokio::spawn(guard.expiring(MARGIN));
    sleep(60 * SECOND).await;
    assert!(!waiter.is_finished());
    let slow = 600 * SECOND;
    network.set(SimNetwork::new().latency(slow..=slow).notice(slow));
    waiter.await.unwrap();
    assert_is_margin(guard.validity());
    assert_eq!(guard.lost().await, LossReason::Deadline);
}

#[tokio::test(start_paused = true)]
async fn an_expiring_lease_recovers_when_its_node_comes_back() {
    let (redlock, node) = simulated();
    let guard = redlock.lock("job").await.unwrap();
    node.stop();
    guard.expiring(MARGIN).await;
    assert_is_margin(guard.validity());
    node.start(true);
    assert!(timeout(60 * SECOND, guard.lost()).await.is_err());
    assert!(guard.expiring(MARGIN).now_or_never().is_none());
}

#[tokio::test(start_paused = true)]
async fn expiring_resolves_before_max_hold_and_before_an_unrenewed_lease_ends() {
    let (redlock, _node) = simulated();
    for request in [
        redlock.lock("limited").max_hold(60 * SECOND),
        redlock.lock("not renewed").renew(false),
    ] {
        let guard = request.await.unwrap();
        guard.expiring(MARGIN).await;
        assert_is_margin(guard.validity());
    }
}

#[tokio::test(start_paused = true)]
async fn expiring_resolves_at_once_when_the_lease_is_lost_or_released() {
    let (redlock, node) = simulated();
    let guard = redlock.lock("job").await.unwrap();
    node.stop();
    node.start(false);
    let (lost, expiring) = tokio::join!(
        guard.lost().map(|reason| (reason, Instant::now())),
        guard.expiring(MARGIN).map(|()| Instant::now()),
    );
    assert_eq!(lost, (LossReason::Quorum, expiring));

    let guard = redlock.lock("other").await.unwrap();
    let mut expiring = Box::pin(guard.expiring(MARGIN));
    assert!((&mut expiring).now_or_never().is_none());
    drop(guard);
    assert!(expiring.now_or_never().is_some());
}

#[tokio::test(start_paused = true)]
async fn expiring_resolves_at_the_loss_with_zero_margin_and_at_once_with_the_maximum() {
    let (redlock, _node) = simulated();
    let guard = redlock.lock("job").renew(false).await.unwrap();
    assert!(guard.expiring(Duration::MAX).now_or_never().is_some());
    guard.expiring(Duration::ZERO).await;
    assert!(!guard.is_valid());
}
