//! The cost of waiting: for a lock of another process, and for the end of a lease.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use redlock::{Builder, LockError, LossReason, Redlock, SimNode};
use testkit::RedisServer;

use crate::support::{
    SECOND, command, commands_run, connected, millis, over, scripts_run, warm_up,
};

/// A node that refused has nothing to release. A node that has not answered yet may get a release.
#[tokio::test]
async fn refused_locks_are_not_released() {
    const ATTEMPTS: u64 = 50;
    let servers = RedisServer::fleet(3).await.unwrap();
    let (holder, other) = (connected(&servers).await, connected(&servers).await);
    let _guard = holder.lock("order:42").renew(false).await.unwrap();
    testkit::eventually(5 * SECOND, || async {
        crate::support::lock_keys(&servers).await.len() == 3
    })
    .await;
    let all = async || {
        let mut run = 0;
        for server in &servers {
            run += scripts_run(server).await;
        }
        run
    };
    let before = all().await;
    for _ in 0..ATTEMPTS {
        let refused = other.try_lock("order:42").await;
        assert!(
            matches!(refused, Err(LockError::Contended { .. })),
            "{refused:?}"
        );
        // The requests are apart from each other, so they do not travel together.
        tokio::time::sleep(millis(10)).await;
    }
    let run = all().await - before;
    assert!(
        run <= 4 * ATTEMPTS,
        "{run} commands for {ATTEMPTS} refused locks on three nodes"
    );
}

#[tokio::test]
async fn a_wait_without_time_still_asks_the_nodes() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (redlock, other) = (connected(&servers).await, connected(&servers).await);
    let held = other.lock("job").await.unwrap();
    let refused = redlock.lock("job").wait(Duration::ZERO).await;
    assert!(
        matches!(refused, Err(LockError::TimedOut { .. })),
        "{refused:?}"
    );
    held.release().await.unwrap();
    // The lock is contended, and this release is still in flight when the next request comes.
    drop(redlock.lock("job").await.unwrap());
    drop(redlock.lock("job").wait(Duration::ZERO).await.unwrap());
}

#[tokio::test]
async fn a_waiter_that_hears_of_releases_asks_once_a_second() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let holder = over(&servers)
        .ttl(60 * SECOND)
        .max_ttl(60 * SECOND)
        .build()
        .unwrap();
    warm_up(&holder).await;
    let other = connected(&servers).await;
    let guard = holder.lock("order:42").renew(false).await.unwrap();
    let waiting = tokio::spawn(other.lock("order:42").wait(None).into_future());
    for _ in 0..5 {
        // Only a refused attempt reads the remaining time of the holder's lease.
        let before = commands_run(&servers[0], "pttl").await;
        tokio::time::sleep(4 * SECOND).await;
        let run = commands_run(&servers[0], "pttl").await - before;
        println!("{run} polls in four seconds");
        if run <= 6 {
            drop(guard);
            drop(waiting.await.unwrap().unwrap());
            return;
        }
    }
    let heard = command(
        &servers[0],
        &["PUBSUB", "NUMSUB", "redlock:released:order:42"],
    )
    .await;
    panic!("its polls never became rare; subscribed: {heard:?}");
}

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
