//! Tasks that watch a lease are woken only when it ends.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use redlock::{Builder, LossReason, Redlock, SimNode};

use crate::support::millis;

fn simulated() -> Builder {
    (0..3).fold(Redlock::builder(), |builder, node| {
        builder.node(SimNode::new(format!("node-{node}")))
    })
}

/// Counts how often `future` is polled.
async fn counted<F: Future>(polls: Arc<AtomicUsize>, future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|cx| {
        polls.fetch_add(1, Ordering::Relaxed);
        future.as_mut().poll(cx)
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn a_task_that_watches_a_lease_is_woken_only_at_its_end() {
    let redlock = simulated().build().unwrap();
    let guard = redlock.lock("job").renew(false).await.unwrap();
    let polls = Arc::new(AtomicUsize::new(0));
    let lost = tokio::spawn(counted(Arc::clone(&polls), guard.lost()));
    tokio::time::sleep(guard.validity() - millis(5)).await;
    assert_eq!(
        polls.load(Ordering::Relaxed),
        1,
        "polls before the deadline"
    );
    assert_eq!(lost.await.unwrap(), LossReason::Deadline);
}

#[tokio::test(start_paused = true)]
async fn work_under_a_lock_is_woken_by_its_own_events_only() {
    let redlock = simulated().build().unwrap();
    let polls = Arc::new(AtomicUsize::new(0));
    let work = redlock.lock("job").renew(false).run(async |lease| {
        let left = lease.validity() - millis(5);
        counted(Arc::clone(&polls), tokio::time::sleep(left)).await;
    });
    work.await.unwrap();
    assert_eq!(
        polls.load(Ordering::Relaxed),
        2,
        "one to begin with, one when the work is done"
    );
}
