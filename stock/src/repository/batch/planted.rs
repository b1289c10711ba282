//! The [`steps`] of a batch, with bugs that test suites must find and points at which tests can stop the process.
//!
//! This module exists only with the feature `failpoints`.

use std::time::Duration;

use super::{Batch, Group, LockWait, steps};
use crate::domain::log::{LogEntry, Notes};
use crate::domain::record::StockRow;
use crate::domain::unit_of_work::Writes;
use crate::failpoint::{self, planted};
use crate::store::conflict::Cause;
use crate::store::{StoreError, Transaction};

pub(super) async fn begin(batch: &Batch<'_>) -> Result<Transaction, StoreError> {
    if failpoint::is_stalled() {
        return Err(Cause::RowsLocked.into());
    }
    steps::begin(batch).await
}

pub(super) async fn lock_rows(
    batch: &Batch<'_>,
    transaction: &mut Transaction,
    group: &mut Group<'_>,
) -> Result<Vec<StockRow>, StoreError> {
    let rows = if compares_at_write_time_only() {
        batch.store.read_many(&group.keys()).await?
    } else {
        steps::lock_rows(batch, transaction, group).await?
    };
    reached(batch, "claimed");
    Ok(rows)
}

pub(super) async fn put(
    batch: &Batch<'_>,
    transaction: &mut Transaction,
    mut writes: Writes,
    notes: &Notes,
) -> Result<Vec<LogEntry>, StoreError> {
    if writes.entries.len() > 1 && planted("redlocked-log-shortened") {
        writes.entries.pop();
    }
    if compares_at_write_time_only() {
        overwrite_newer_versions(transaction, &mut writes).await?;
    }
    let entries = steps::put(batch, transaction, writes, notes).await?;
    reached(batch, "written");
    // This bug shows only if a consumer reads between the commit of a newer log entry and this one.
    if planted("changes-gaps-forgotten") && rand::random_ratio(1, 4) {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Ok(entries)
}

pub(super) fn check_leases(batch: &Batch<'_>, group: &mut Group<'_>) -> Result<(), StoreError> {
    if compares_at_write_time_only() {
        return Ok(());
    }
    steps::check_leases(batch, group)
}

pub(super) async fn commit(batch: &Batch<'_>, transaction: Transaction) -> Result<(), StoreError> {
    reached(batch, "before-commit");
    match steps::commit(batch, transaction).await {
        Err(StoreError::Unknown(_)) if planted("redlocked-lost-commit-answered") => Ok(()),
        committed => committed,
    }
}

/// Marks a point at which tests can stop the process. Its name begins with that of the repository.
fn reached(batch: &Batch<'_>, moment: &str) {
    let repository = match batch.lock_wait {
        LockWait::Long => "row-lock",
        _ => "redlocked",
    };
    failpoint::reached(&format!("{repository}-{moment}"));
}

/// Whether to plant this bug: the process locks no row and compares no version, and compares fencing tokens only when
/// it writes.
fn compares_at_write_time_only() -> bool {
    planted("redlocked-fence-at-write-only") || planted("redlocked-fence-ignored")
}

/// Makes the writes replace any version whose token is not larger, like `UPDATE … WHERE fence <= ?`.
async fn overwrite_newer_versions(
    transaction: &mut Transaction,
    writes: &mut Writes,
) -> Result<(), StoreError> {
    let keys: Vec<_> = writes
        .rows
        .iter()
        .map(|write| write.row.record.key)
        .collect();
    let stored = transaction.lock_rows(&keys).await?;
    for (stored, write) in stored.into_iter().zip(&mut writes.rows) {
        if stored.fence > write.row.fence && !planted("redlocked-fence-ignored") {
            return Err(Cause::RowChanged.into());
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
