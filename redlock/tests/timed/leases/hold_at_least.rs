//! A lock with a minimum time stays for that time, and no longer.

use std::time::Instant;

use testkit::RedisServer;

use crate::support::{SECOND, connected, lock_keys, millis};

#[tokio::test]
async fn a_released_lock_stays_locked_until_hold_at_least_is_over() {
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
    testkit::eventually_within(5 * SECOND, || async {
        lock_keys(&servers).await.is_empty()
    })
    .await;
}
