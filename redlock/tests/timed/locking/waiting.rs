//! How long a client waits for a lock that another client holds.

use std::time::Instant;

use redlock::LockError;
use testkit::RedisServer;

use crate::support::queue::assert_free;
use crate::support::{SECOND, connected, millis};

#[tokio::test]
async fn a_held_lock_is_contended_with_the_time_it_has_left() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (one, other) = (connected(&servers).await, connected(&servers).await);
    let guard = one.lock("order:42").ttl(9 * SECOND).await.unwrap();
    match other.try_lock("order:42").await {
        Err(LockError::Contended { retry_after, .. }) => {
            assert!(
                retry_after <= 9 * SECOND && retry_after > 5 * SECOND,
                "{retry_after:?}"
            );
        }
        other => panic!("{other:?}"),
    }
    match other.lock("order:42").wait(millis(120)).await {
        Err(LockError::TimedOut { last, waited, .. }) => {
            assert!(matches!(*last, LockError::Contended { .. }), "{last:?}");
            assert!(waited >= millis(120) && waited < 5 * SECOND, "{waited:?}");
        }
        other => panic!("{other:?}"),
    }
    drop(guard);
    other
        .lock("order:42")
        .wait(5 * SECOND)
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}

/// The release notice wakes the waiting client, long before its next poll.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_waiter_of_another_process_is_woken_by_the_release() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (redlock, other) = (connected(&servers).await, connected(&servers).await);
    let mut waits = Vec::new();
    for _ in 0..21 {
        let guard = redlock.lock("order:42").await.unwrap();
        let waiter = tokio::spawn(other.lock("order:42").into_future());
        // Long enough that polls have become rare.
        tokio::time::sleep(millis(150)).await;
        let released = Instant::now();
        drop(guard);
        let guard = waiter.await.unwrap().unwrap();
        waits.push(released.elapsed());
        drop(guard);
    }
    let median = crate::support::median(waits);
    // A poll would come after 50 ms on average.
    assert!(median < millis(20), "{median:?}");
    assert_free(&redlock, &servers).await;
}
