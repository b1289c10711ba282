//! Locks with a minimum time: they stay after their release, so that a short job runs only once.

use std::time::{Duration, Instant};

use redlock::{LockError, TtlProblem};
use testkit::RedisServer;

use crate::support::{SECOND, connected, lock_keys, millis};

#[tokio::test]
async fn a_released_lock_stays_for_the_rest_of_its_time() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (one, other) = (connected(&servers).await, connected(&servers).await);
    let asked = Instant::now();
    let guard = one.lock("report").hold_at_least(2 * SECOND).await.unwrap();
    // The lease is not handed to another task of the process either.
    let next = tokio::spawn(one.lock("report"));
    // Lets the task join the queue.
    tokio::task::yield_now().await;
    guard.release().await.unwrap();
    drop(one);
    let refused = other.try_lock("report").await.expect_err("it stays locked");
    assert!(
        refused.is_contended() && refused.retry_after().unwrap() <= 2 * SECOND,
        "{refused:?}"
    );

    let next = next.await.unwrap().unwrap();
    // Redis expires keys in whole milliseconds.
    assert!(asked.elapsed() >= millis(1_990), "{:?}", asked.elapsed());
    assert!(
        asked.elapsed() < 8 * SECOND,
        "not for the whole ttl of ten seconds: {:?}",
        asked.elapsed()
    );
    drop(next);
    assert!(other.close(5 * SECOND).await);
    testkit::eventually(5 * SECOND, || async {
        lock_keys(&servers).await.is_empty()
    })
    .await;
}

#[tokio::test]
async fn a_lock_that_was_held_for_long_enough_is_free_at_its_release() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let guard = redlock
        .lock("report")
        .hold_at_least(millis(100))
        .await
        .unwrap();
    tokio::time::sleep(millis(110)).await;
    guard.release().await.unwrap();
    assert!(redlock.close(5 * SECOND).await);
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}

#[tokio::test]
async fn the_time_is_at_most_the_longest_lease() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    for time in [11 * SECOND, Duration::MAX] {
        let refused = redlock
            .try_lock("report")
            .hold_at_least(time)
            .await
            .unwrap_err();
        let LockError::InvalidTtl {
            ttl,
            problem: TtlProblem::AboveMax { max_ttl },
            ..
        } = refused
        else {
            panic!("{refused:?}")
        };
        assert_eq!((ttl, max_ttl), (time, 10 * SECOND));
    }
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}
