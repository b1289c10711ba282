//! The end of a lease is noticed in time, and causes no harm.

use std::assert_matches;
use std::time::Duration;

use redlock::{Cause, ExtendError, LockError, LossReason, ReleaseError};
use testkit::{PATIENCE, RedisServer};

use crate::support::{
    LONG_TTL, SECOND, builder_for, command, connected, lock_keys, long_lived, millis,
};

#[tokio::test]
async fn an_expired_guard_cannot_extend_or_release_the_next_holders_lock() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let (one, other) = (long_lived(&servers).await, long_lived(&servers).await);
    let expired = one
        .lock("order:42")
        .ttl(millis(150))
        .renew(false)
        .await
        .unwrap();
    assert_eq!(expired.lost().await, LossReason::Deadline);
    assert!(!expired.is_valid());
    assert_eq!(expired.validity(), Duration::ZERO);
    let extended = expired.extend(LONG_TTL).await;
    assert_matches!(extended, Err(ExtendError::Lost(LossReason::Deadline)));

    let next = other.lock("order:42").wait(PATIENCE).await.unwrap();
    assert!(expired.extend(LONG_TTL).await.is_err());
    assert_eq!(
        expired.release().await,
        Err(ReleaseError::Expired(LossReason::Deadline))
    );
    assert!(next.is_valid());
    next.extend(LONG_TTL)
        .await
        .expect("the next holder is not disturbed");
    next.release().await.unwrap();
    assert!(other.close(PATIENCE).await && one.close(PATIENCE).await);
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}

#[tokio::test]
async fn a_release_after_the_nodes_have_lost_the_lease_is_an_error() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let guard = redlock.lock("order:42").await.unwrap();
    testkit::eventually(|| async { lock_keys(&servers).await.len() == 3 }).await;
    for server in &servers {
        command(server, &["DEL", "order:42"]).await;
    }
    assert!(guard.is_valid(), "the client does not know yet");
    assert_eq!(
        guard.release().await,
        Err(ReleaseError::Expired(LossReason::Quorum))
    );
    let ran = redlock
        .lock("order:42")
        .max_hold(millis(50))
        .run(async |lease| lease.lost().await)
        .await;
    assert_matches!(ran, Err(redlock::RunError::Lost(LossReason::MaxHold)));
}

#[tokio::test]
async fn a_tiny_ttl_is_rejected_or_gives_a_validity_below_the_ttl() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let (mut refused, mut granted) = (0, 0);
    for micros in (1..=20_000).step_by(211) {
        let ttl = Duration::from_micros(micros);
        match redlock.try_lock(format!("tiny:{micros}")).ttl(ttl).await {
            Ok(guard) => {
                granted += 1;
                assert!(guard.validity() < ttl, "{ttl:?}: {:?}", guard.validity());
            }
            Err(LockError::InvalidTtl { ttl: named, .. }) => {
                refused += 1;
                assert_eq!(named, ttl);
            }
            // No node can answer in a part of a millisecond.
            Err(LockError::Unavailable { nodes, .. }) => {
                refused += 1;
                assert!(
                    nodes.iter().all(|node| node.cause == Cause::Timeout),
                    "{nodes:?}"
                );
            }
            Err(other) => panic!("{ttl:?}: {other:?}"),
        }
    }
    println!("{refused} refused, {granted} granted");
    assert!(
        refused > 0 && granted > 0,
        "{refused} refused, {granted} granted"
    );
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

#[tokio::test]
async fn a_ttl_above_max_ttl_is_rejected_on_acquire_and_on_extend() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = builder_for(&servers)
        .ttl(2 * SECOND)
        .max_ttl(4 * SECOND)
        .build()
        .unwrap();
    let error = redlock
        .try_lock("order:42")
        .ttl(5 * SECOND)
        .await
        .unwrap_err();
    assert!(
        error
            .to_string()
            .contains("at most 4s is allowed; a lock is renewed while its guard lives"),
        "{error}"
    );
    let guard = redlock.try_lock("order:42").ttl(4 * SECOND).await.unwrap();
    let error = guard.extend(5 * SECOND).await.unwrap_err();
    assert_matches!(error, ExtendError::InvalidTtl { .. }, "{error}");
    assert!(guard.is_valid());
}
