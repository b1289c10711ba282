//! How long a client waits for a lock that another client holds.

use std::assert_matches;

use redlock::LockError;
use testkit::RedisServer;

use crate::support::{SECOND, connected, millis};

#[tokio::test]
async fn a_request_for_a_held_lock_fails_as_contended_with_the_remaining_ttl() {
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
            assert_matches!(*last, LockError::Contended { .. }, "{last:?}");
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
