//! A process is paused until its lease is over, and then tries to write under it.

use std::time::Duration;

use stock::internals::domain::Discrepancy;
use stock::internals::store;
use testkit::RedisServer;

use crate::support::backends::Backend;
use crate::support::failpoints::{CLAIMED, NEXT_BATCH};
use crate::support::records;
use crate::support::worker::{Worker, urls};

/// The planted bug: tokens are compared only when a row is written.
const FENCE_AT_WRITE_ONLY: &str = "redlocked-fence-at-write-only";

/// The older holder writes between the newer one's read and its write.
pub(crate) async fn the_older_comes_between(
    backend: &Backend,
    planted: Option<&str>,
) -> Result<(), Discrepancy> {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let nodes = urls(&nodes);
    let key = records::make(backend.row_lock().as_ref(), 1_000).await;
    let older = Worker::with_long_sessions(&backend.url, &nodes, planted).await;
    let newer = Worker::with_long_sessions(&backend.url, &nodes, planted).await;
    older.lock(&[key], NEXT_BATCH, 500).await;
    older.stopped().await;
    newer.lock(&[key], CLAIMED, 500).await;
    newer.stopped().await;

    older.resume();
    // Without the bug, the older holder waits longer than this for the row.
    let patience = Duration::from_secs(if planted.is_some() { 30 } else { 1 });
    let early = tokio::time::timeout(patience, older.locked()).await;
    assert_eq!(early.is_ok(), planted.is_some(), "{early:?}");
    newer.resume();
    let second = newer.locked().await;
    let first = match early {
        Ok(first) => first,
        Err(_) => older.locked().await,
    };
    let audit = store::audit(backend.store.as_ref(), key)
        .await
        .unwrap()
        .unwrap();
    audit.reconcile()?;
    assert_eq!(audit.record.levels.locked(), first + second);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_lease_holder_cannot_write_between_the_new_holders_read_and_write() {
    the_older_comes_between(&Backend::mariadb().await, None)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_planted_bug_of_checking_the_fencing_token_only_at_write_time_is_caught() {
    let backend = Backend::mariadb().await;
    // On a slow machine, the server may end the session of the paused process too early.
    for _ in 0..3 {
        if the_older_comes_between(&backend, Some(FENCE_AT_WRITE_ONLY))
            .await
            .is_err()
        {
            return;
        }
    }
    panic!("no check has noticed the bug");
}
