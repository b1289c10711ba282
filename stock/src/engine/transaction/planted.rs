//! The [`steps`] of a batch, with bugs that test suites must find and points at which tests can
//! stop the process.
//!
//! This module exists only with the feature `failpoints`.

use std::time::Duration;

use super::{Batch, steps};
use crate::domain::log::LogEntry;
use crate::domain::unit_of_work::Changeset;
use crate::failpoint::{self, planted};
use crate::store::conflict::ConflictCause;
use crate::store::{LockedData, RowLockWait, StoreError, Transaction, TransactionNeeds};

pub(super) async fn begin(batch: &Batch<'_, '_>) -> Result<Transaction, StoreError> {
    if failpoint::is_planted_stall_active() {
        return Err(ConflictCause::RowsLocked.into());
    }
    steps::begin(batch).await
}

pub(super) async fn lock(
    batch: &mut Batch<'_, '_>,
    transaction: &mut Transaction,
) -> Result<LockedData, StoreError> {
    let locked = if compares_at_write_time_only(batch) {
        read_without_locks(batch, transaction).await?
    } else {
        steps::lock(batch, transaction).await?
    };
    reach_failpoint(batch, "claimed");
    Ok(locked)
}

pub(super) async fn save(
    batch: &Batch<'_, '_>,
    transaction: &mut Transaction,
    mut changeset: Changeset,
) -> Result<Vec<LogEntry>, StoreError> {
    if changeset.entries.len() > 1 && planted("redlocked-log-shortened") {
        changeset.entries.pop();
    }
    if compares_at_write_time_only(batch) {
        overwrite_newer_versions(transaction, &mut changeset).await?;
    }
    let entries = steps::save(batch, transaction, changeset).await?;
    reach_failpoint(batch, "written");
    // For this injected bug, delay a quarter of the commits, so that log entries become visible out
    // of order. The bug makes the change feed skip an entry, but only if a consumer reads while a
    // newer entry is committed and this one is not.
    if planted("changes-gaps-forgotten") && rand::random_ratio(1, 4) {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Ok(entries)
}

pub(super) fn check_leases(batch: &mut Batch<'_, '_>) -> Result<(), StoreError> {
    if compares_at_write_time_only(batch) {
        return Ok(());
    }
    steps::check_leases(batch)
}

pub(super) async fn commit(
    batch: &Batch<'_, '_>,
    transaction: Transaction,
) -> Result<(), StoreError> {
    reach_failpoint(batch, "before-commit");
    match steps::commit(batch, transaction).await {
        Err(StoreError::Unknown(_)) if planted("redlocked-lost-commit-answered") => Ok(()),
        committed => committed,
    }
}

/// Marks a point at which tests can stop the process. The point is named `{repository}-{moment}`.
fn reach_failpoint(batch: &Batch<'_, '_>, moment: &str) {
    let repository = match batch.lock_wait {
        RowLockWait::Long => "row-lock",
        _ => "redlocked",
    };
    failpoint::reached(&format!("{repository}-{moment}"));
}

/// Whether to plant this bug: the process locks no row and compares no version, and compares
/// fencing tokens only when it writes.
fn compares_at_write_time_only(batch: &Batch<'_, '_>) -> bool {
    planted("redlocked-fence-at-write-only")
        || planted("redlocked-fence-ignored")
        || (planted("redlocked-skip-locks-no-rows") && has_skipped_a_lease(batch))
}

/// Whether a change of a single record runs without that record's lease.
fn has_skipped_a_lease(batch: &Batch<'_, '_>) -> bool {
    let mut jobs = batch.jobs();
    jobs.any(|job| job.keys.len() == 1 && job.lease.is_none())
}

async fn read_without_locks(
    batch: &Batch<'_, '_>,
    transaction: &mut Transaction,
) -> Result<LockedData, StoreError> {
    let rows = batch.store.read_many(&batch.keys()).await?;
    let requests: Vec<_> = batch.jobs().map(|job| &*job.request).collect();
    let read = transaction.try_lock_rows_and_read(TransactionNeeds {
        keys: &[],
        wait: RowLockWait::Long,
        requests: &requests,
        fence: false,
    });
    let read = read.await?.ok_or(ConflictCause::RowsLocked)?;
    Ok(LockedData { rows, ..read })
}

/// Lets each write overwrite any version of its row, unless the stored fencing token is larger,
/// like `UPDATE … WHERE fence <= ?`.
async fn overwrite_newer_versions(
    transaction: &mut Transaction,
    writes: &mut Changeset,
) -> Result<(), StoreError> {
    let keys: Vec<_> = writes
        .rows
        .iter()
        .map(|write| write.row.record.key)
        .collect();
    let stored = transaction.lock_rows(&keys).await?;
    for (stored, write) in stored.into_iter().zip(&mut writes.rows) {
        if stored.fence > write.row.fence && !planted("redlocked-fence-ignored") {
            return Err(ConflictCause::RowChanged.into());
        }
        let missed = stored.record.version - write.version;
        (write.version, write.fence) = (stored.record.version, stored.fence);
        write.row.record.version += missed;
        for entry in &mut writes.entries {
            if entry.stock_id == stored.record.id {
                entry.version += missed;
            }
        }
    }
    Ok(())
}
