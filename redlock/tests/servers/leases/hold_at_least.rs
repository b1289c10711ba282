//! Locks with a minimum time: they stay after their release, so that a short job runs only once.

use std::time::Duration;

use redlock::{LockError, TtlProblem};
use testkit::RedisServer;

use crate::support::{SECOND, connected, lock_keys, millis};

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
