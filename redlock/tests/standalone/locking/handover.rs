//! Leases that are handed from task to task without asking the nodes, with a paused clock.

use std::assert_matches;
use std::time::Duration;

use futures_util::FutureExt as _;
use redlock::{LockError, Redlock, RestartGuard, SimNode};

use crate::support::queue::{holder, queued, with_tokens};
use crate::support::{SECOND, millis};

fn simulated(nodes: &[SimNode], ttl: Duration) -> Redlock {
    let builder = nodes.iter().fold(Redlock::builder(), |builder, node| {
        builder.node(node.clone())
    });
    builder
        .ttl(ttl)
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap()
}

/// The clock is paused, so the time in which the process may keep the lease does not pass.
#[tokio::test(start_paused = true)]
async fn a_released_lease_is_handed_to_a_local_waiter_with_the_next_fencing_token() {
    let nodes = [SimNode::new("a"), SimNode::new("b"), SimNode::new("c")];
    let redlock = simulated(&nodes, 10 * SECOND);
    let first = with_tokens(&redlock, "order:42").await;
    let (value, token) = (holder(&redlock, "order:42").await, first.fence().get());
    let waiter = queued(&redlock, "order:42").await;
    first.release().await.unwrap();
    let second = waiter.await.unwrap().unwrap();
    assert_eq!(
        holder(&redlock, "order:42").await,
        value,
        "it is the same claim"
    );
    assert_eq!(second.fence().get(), token + 1);
    drop(second);
    assert!(nodes.iter().all(SimNode::is_empty));
}

/// The clock is paused, so the remaining time is exact to the millisecond.
#[tokio::test(start_paused = true)]
async fn a_lease_with_little_time_left_is_extended_before_a_handover() {
    let nodes = [SimNode::new("a"), SimNode::new("b"), SimNode::new("c")];
    let redlock = simulated(&nodes, millis(160));
    for (held, extended) in [(10, false), (90, true)] {
        let before = redlock.lock("order:42").await.unwrap();
        let request = || tokio::spawn(redlock.lock("order:42").renew(false).into_future());
        let (first, second) = (request(), request());
        tokio::task::yield_now().await;
        before.release().await.unwrap();
        let first = first.await.unwrap().unwrap();
        let value = holder(&redlock, "order:42").await;
        tokio::time::sleep(millis(held)).await;
        assert_eq!(
            first.validity() <= millis(80),
            extended,
            "{:?}",
            first.validity()
        );
        first.release().await.unwrap();
        let second = second.await.unwrap().unwrap();
        assert_eq!(
            holder(&redlock, "order:42").await,
            value,
            "it was handed over"
        );
        assert_eq!(
            second.validity() > millis(150),
            extended,
            "{:?}",
            second.validity()
        );
        assert!(second.validity() > millis(80));
        drop(second);
    }
}

/// The lease cannot be extended, and its remaining time is too short to be useful.
#[tokio::test(start_paused = true)]
async fn a_nearly_expired_lease_that_cannot_be_extended_is_not_handed_over() {
    let nodes = [SimNode::new("a"), SimNode::new("b"), SimNode::new("c")];
    let redlock = simulated(&nodes, millis(160));
    let before = redlock.lock("order:42").await.unwrap();
    let request = || {
        tokio::spawn(
            redlock
                .lock("order:42")
                .renew(false)
                .wait(SECOND)
                .into_future(),
        )
    };
    let (first, second) = (request(), request());
    tokio::task::yield_now().await;
    before.release().await.unwrap();
    let first = first.await.unwrap().unwrap();
    tokio::time::sleep(millis(90)).await;
    nodes[1..].iter().for_each(SimNode::stop);
    first.release().await.unwrap();
    let error = second.await.unwrap().unwrap_err();
    assert_matches!(&error, LockError::TimedOut { last, .. } if matches!(**last, LockError::Unavailable { .. }), "{error}");
}

/// The clock is paused, so the lease is still young enough to be passed on.
#[tokio::test(start_paused = true)]
async fn a_lost_lease_is_neither_handed_over_nor_shared() {
    for is_shared in [false, true] {
        let nodes = [SimNode::new("node")];
        let redlock = simulated(&nodes, 10 * SECOND);
        let (lost, next) = if is_shared {
            let reader = || redlock.lock_shared("job");
            (reader().await.unwrap(), reader())
        } else {
            (with_tokens(&redlock, "job").await, redlock.lock("job"))
        };
        nodes[0].stop();
        nodes[0].start(false);
        let _rival = simulated(&nodes, SECOND).lock("job").await.unwrap();
        lost.extend(SECOND).await.unwrap_err();
        let next = tokio::spawn(next.wait(SECOND));
        tokio::task::yield_now().await;
        drop(lost);
        assert!(next.await.unwrap().unwrap_err().is_contended());
    }
}

#[tokio::test(start_paused = true)]
async fn a_lease_is_not_handed_over_before_its_hold_at_least_is_over() {
    let redlock = simulated(&[SimNode::new("node")], 10 * SECOND);
    let before = redlock.lock("job").await.unwrap();
    let first = tokio::spawn(redlock.lock("job").hold_at_least(SECOND));
    let second = queued(&redlock, "job").await;
    let started = tokio::time::Instant::now();
    drop(before);
    drop(first.await.unwrap().unwrap());
    drop(second.await.unwrap().unwrap());
    assert!(started.elapsed() >= SECOND, "{:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_lost_guard_that_is_not_dropped_blocks_no_task() {
    let nodes = [SimNode::new("a"), SimNode::new("b"), SimNode::new("c")];
    let redlock = simulated(&nodes, 10 * SECOND);
    let forgotten = redlock
        .lock("order:42")
        .ttl(SECOND)
        .renew(false)
        .await
        .unwrap();
    let started = tokio::time::Instant::now();
    // The remaining time is read later. So a task that waits for the end of the lease waits longer
    // than this.
    let left = forgotten.validity();
    let mut waiters = Vec::new();
    for _ in 0..3 {
        waiters.push(queued(&redlock, "order:42").await);
    }
    for waiter in waiters {
        waiter.await.unwrap().unwrap().release().await.unwrap();
    }
    let waited = started.elapsed();
    assert!(waited >= left, "{waited:?} of {left:?}: it was still held");
    assert!(waited < 3 * SECOND, "{waited:?}");
    assert!(!forgotten.is_valid());
    let next = redlock.lock("order:42").await.unwrap();
    assert!(next.fence() > forgotten.fence());
    drop(forgotten);
    let error = redlock.try_lock("order:42").await.unwrap_err();
    assert_matches!(error, LockError::Contended { is_own: true, .. });
    drop(next);
    assert!(nodes.iter().all(SimNode::is_empty));
}

#[tokio::test(start_paused = true)]
async fn a_timeout_in_the_local_queue_reports_contention_with_a_retry_time() {
    let nodes = [SimNode::new("a"), SimNode::new("b"), SimNode::new("c")];
    let redlock = simulated(&nodes, 10 * SECOND);
    let guard = redlock.lock("order:42").await.unwrap();
    let _before = queued(&redlock, "order:42").await;
    let started = tokio::time::Instant::now();
    let error = redlock
        .lock("order:42")
        .wait(millis(200))
        .await
        .unwrap_err();
    assert!(started.elapsed() >= millis(200));
    let LockError::TimedOut { last, .. } = error else {
        panic!("{error}")
    };
    let LockError::Contended { retry_after, .. } = *last else {
        panic!("{last}")
    };
    assert!(
        retry_after > SECOND && retry_after <= 10 * SECOND,
        "{retry_after:?}"
    );
    drop(guard);
}

/// `select!` and buffered streams keep futures without polling them.
#[tokio::test(start_paused = true)]
async fn a_first_waiter_that_is_not_polled_blocks_no_other() {
    let redlock = simulated(&[SimNode::new("node")], 10 * SECOND);
    let guard = redlock.lock("order:42").await.unwrap();
    let mut first = Box::pin(redlock.lock("order:42").wait(None).into_future());
    assert!((&mut first).now_or_never().is_none());
    let behind = queued(&redlock, "order:42").await;
    guard.release().await.unwrap();
    let waited = tokio::time::Instant::now();
    let guard = behind.await.unwrap().unwrap();
    assert!(waited.elapsed() <= SECOND, "{:?}", waited.elapsed());
    // The lease does not go to a task that is not polled.
    let last = queued(&redlock, "order:42").await;
    guard.release().await.unwrap();
    drop(last.await.unwrap().unwrap());
    drop(redlock.try_lock("order:42").await.unwrap());
    drop(first.await.unwrap());
}

/// The waiter was polled a moment ago, so it gets the lease.
#[tokio::test(start_paused = true)]
async fn a_handed_over_lease_is_not_renewed_while_its_waiter_is_not_polled() {
    let (nodes, ttl) = ([SimNode::new("node")], 10 * SECOND);
    let (redlock, other) = (simulated(&nodes, ttl), simulated(&nodes, ttl));
    let guard = with_tokens(&redlock, "order:42").await;
    let mut waiter = Box::pin(redlock.lock("order:42").wait(None).into_future());
    assert!((&mut waiter).now_or_never().is_none());
    guard.release().await.unwrap();
    assert!(
        other.try_lock("order:42").await.is_err(),
        "the lease was handed over"
    );

    let between = other.lock("order:42").wait(2 * ttl).await.unwrap();
    let token = between.fence();
    between.release().await.unwrap();
    assert!(waiter.await.unwrap().fence() > token);
}

/// The task takes the lease after the time of its first renewal. A renewal may take longer than the
/// lease lasts.
#[tokio::test(start_paused = true)]
async fn a_handed_over_lease_is_renewed_although_its_waiter_is_polled_late() {
    let builder = Redlock::builder()
        .node(SimNode::new("node"))
        .restart_guard(RestartGuard::Off);
    let redlock = builder
        .ttl(SECOND)
        .node_timeout(2 * SECOND)
        .build()
        .unwrap();
    let guard = with_tokens(&redlock, "order:42").await;
    let mut waiter = Box::pin(redlock.lock("order:42").into_future());
    assert!((&mut waiter).now_or_never().is_none());
    guard.release().await.unwrap();
    tokio::time::sleep(millis(400)).await;
    let guard = waiter.await.unwrap();
    tokio::time::sleep(3 * SECOND).await;
    assert!(guard.is_valid());
}
