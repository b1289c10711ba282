//! An instance is paused while it holds a lease. It continues just when another instance has read
//! the record, and has not written it yet.

use std::time::Duration;

use stock::internals::domain::Discrepancy;
use stock::internals::store;
use testkit::RedisServer;

use crate::support::backends::Backend;
use crate::support::failpoints::{CLAIMED, NEXT_BATCH};
use crate::support::pausable::{Pausable, until_lease_is_over};
use crate::support::records;

/// A planted bug: tokens are compared only when a row is written.
const FENCE_AT_WRITE_ONLY: &str = "redlocked-fence-at-write-only";

/// A planted bug: an instance that skips a lease locks no row.
const SKIP_LOCKS_NO_ROWS: &str = "redlocked-skip-locks-no-rows";

/// The state of the paused instance's lease when the other instance reads the record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OlderLease {
    /// The other instance takes a new lease.
    Over,
    /// The other instance skips the lease.
    Valid,
}

/// The older holder tries to write between the newer instance's read and its write.
async fn the_older_comes_between(
    backend: &Backend,
    lease: OlderLease,
    planted: Option<&str>,
) -> Result<(), Discrepancy> {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let key = records::make(backend.row_lock().as_ref(), 1_000).await;
    let mut settings = vec![("STOCK_BUGS", planted.unwrap_or_default())];
    if lease == OlderLease::Valid {
        settings.push(("STOCK_LOCK_TTL", "60"));
    }
    let older = Pausable::start(backend, &nodes, &settings).await;
    let newer = Pausable::start(backend, &nodes, &settings).await;
    let mut first = older.lock_until_paused(&[key], NEXT_BATCH).await;
    if lease == OlderLease::Over {
        until_lease_is_over(&nodes, key).await;
    }
    let second = newer.lock_until_paused(&[key], CLAIMED).await;

    older.resume();
    // Without a bug, the older holder waits longer than this for the row.
    let patience = Duration::from_secs(if planted.is_some() { 30 } else { 1 });
    let early = tokio::time::timeout(patience, &mut first).await;
    assert_eq!(early.is_ok(), planted.is_some(), "{early:?}");
    newer.resume();
    let second = second.await.unwrap();
    let first = match early {
        Ok(first) => first.unwrap(),
        Err(_) => first.await.unwrap(),
    };
    let audit = store::audit(backend.store.as_ref(), key)
        .await
        .unwrap()
        .unwrap();
    audit.reconcile()?;
    assert_eq!(audit.record.levels.locked(), first + second);
    Ok(())
}

async fn assert_caught(lease: OlderLease, bug: &str) {
    // On a slow machine, the server may end the session of the paused process too early.
    for _ in 0..3 {
        let backend = Backend::mariadb().await;
        if the_older_comes_between(&backend, lease, Some(bug))
            .await
            .is_err()
        {
            return;
        }
    }
    panic!("no check has noticed the bug");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_lease_holder_cannot_write_between_the_new_holders_read_and_write() {
    the_older_comes_between(&Backend::mariadb().await, OlderLease::Over, None)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_holder_cannot_write_between_the_read_and_write_of_an_instance_that_skips_it() {
    the_older_comes_between(&Backend::mariadb().await, OlderLease::Valid, None)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_planted_bug_of_checking_the_fencing_token_only_at_write_time_is_caught() {
    assert_caught(OlderLease::Over, FENCE_AT_WRITE_ONLY).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_planted_bug_of_skipping_a_lease_without_locking_the_row_is_caught() {
    assert_caught(OlderLease::Valid, SKIP_LOCKS_NO_ROWS).await;
}
