//! The steps of a batch's transaction, in their order.

use std::collections::HashMap;
use std::time::Instant;

use super::{Batch, JobOutcome};
use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRow;
use crate::domain::unit_of_work::Changeset;
use crate::engine::error::RepositoryError;
use crate::engine::job::JobError;
use crate::store::conflict::ConflictCause;
use crate::store::{LockedData, RowLockWait, StoreError, Transaction, TransactionNeeds};

pub(super) async fn begin(batch: &Batch<'_, '_>) -> Result<Transaction, StoreError> {
    batch.store.begin().await
}

/// Locks the rows of all jobs, and reads what they need. A job leaves the batch if another
/// transaction keeps its rows locked, if a newer lease has written its row, or if it was forwarded
/// under another value of the fence.
pub(super) async fn lock(
    batch: &mut Batch<'_, '_>,
    transaction: &mut Transaction,
) -> Result<LockedData, StoreError> {
    let keys = batch.keys();
    let requests: Vec<_> = batch.jobs().map(|job| &*job.request).collect();
    let mut needs = TransactionNeeds {
        keys: &keys,
        wait: batch.lock_wait,
        requests: &requests,
        fence: batch.expected_forwarding_fence().is_some(),
    };
    let locked = loop {
        match transaction.try_lock_rows_and_read(needs).await? {
            Some(locked) => break locked,
            None => needs.wait = RowLockWait::None,
        }
    };
    if needs.wait == RowLockWait::None {
        remove_jobs_with_blocked_rows(batch, transaction, keys, &locked.rows).await?;
    }
    remove_jobs_with_stale_leases(batch, &locked.rows);
    batch.remove_jobs(|job| {
        let is_fenced = job.forwarded?.fence != locked.fence;
        is_fenced.then_some(JobOutcome::Finished(Err(JobError::OtherFence(
            locked.fence,
        ))))
    });
    for job in batch.jobs() {
        batch.meters.wait_seconds.record(job.arrived.elapsed());
    }
    Ok(locked)
}

/// Removes the jobs that need a row which another transaction has locked. `free` are the rows that
/// this transaction has locked.
async fn remove_jobs_with_blocked_rows(
    batch: &mut Batch<'_, '_>,
    transaction: &mut Transaction,
    mut keys: Vec<StockKey>,
    free: &[StockRow],
) -> Result<(), StoreError> {
    let free = index_by_key(free);
    keys.retain(|key| !free.contains_key(key));
    if keys.is_empty() {
        return Ok(());
    }
    // The locking query did not return the rows of these keys. Each row is either locked by another
    // transaction or does not exist. Read them again without locking, which returns only the rows
    // that exist.
    let blocked = transaction.read_rows(&keys).await?;
    if !blocked.is_empty() {
        batch.meters.conflicts.increment(1);
    }
    let blocked = index_by_key(&blocked);
    batch.remove_jobs(|job| {
        let with_version = |key: &StockKey| Some((*key, blocked.get(key)?.record.version));
        let versions: Vec<_> = job.keys.iter().filter_map(with_version).collect();
        (!versions.is_empty()).then_some(JobOutcome::RowsLocked(versions))
    });
    Ok(())
}

/// Removes each job whose lease has a smaller fencing token than the one stored in its row.
fn remove_jobs_with_stale_leases(batch: &mut Batch<'_, '_>, rows: &[StockRow]) {
    let leases = batch.leases;
    let rows = index_by_key(rows);
    batch.remove_jobs(|job| {
        let key = job.lease?;
        let fence = leases.get(&key)?.fence().get();
        let stored = rows.get(&key)?.fence;
        (stored > fence).then_some(JobOutcome::NeedsLease {
            fence_floor: stored,
            error: RepositoryError::StaleFence { key, fence, stored },
        })
    });
}

/// Writes rows, log entries and holds. Returns the log entries.
pub(super) async fn save(
    _batch: &Batch<'_, '_>,
    transaction: &mut Transaction,
    changeset: Changeset,
) -> Result<Vec<LogEntry>, StoreError> {
    transaction.save(&changeset).await?;
    Ok(changeset.entries)
}

/// Fails if any lease has ended. The jobs that needed that lease leave the batch, and the rest must
/// run in a new transaction.
pub(super) fn check_leases(batch: &mut Batch<'_, '_>) -> Result<(), StoreError> {
    let leases = batch.leases;
    let has_lost_leases = batch.remove_jobs(|job| {
        let key = job.lease?;
        let is_lost = !leases.get(&key)?.is_valid();
        is_lost.then_some(JobOutcome::NeedsLease {
            fence_floor: 0,
            error: RepositoryError::LeaseLost { key },
        })
    });
    if has_lost_leases {
        return Err(ConflictCause::LeaseLost.into());
    }
    Ok(())
}

pub(super) async fn commit(
    batch: &Batch<'_, '_>,
    transaction: Transaction,
) -> Result<(), StoreError> {
    let sent = Instant::now();
    let committed = match batch.expected_forwarding_fence() {
        Some(value) => transaction.commit_if_fence_is(value).await,
        None => transaction.commit().await,
    };
    batch.meters.commit_seconds.record(sent.elapsed());
    committed
}

fn index_by_key(rows: &[StockRow]) -> HashMap<StockKey, &StockRow> {
    rows.iter().map(|row| (row.record.key, row)).collect()
}
