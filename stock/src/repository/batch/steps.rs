//! The steps of a batch's transaction, in their order.

use std::collections::{HashMap, HashSet};
use std::time::Instant;

use super::{Batch, Group, LockWait, Outcome};
use crate::domain::log::{LogEntry, Notes};
use crate::domain::operation::StockKey;
use crate::domain::record::StockRow;
use crate::domain::unit_of_work::Writes;
use crate::repository::error::RepositoryError;
use crate::store::conflict::Cause;
use crate::store::{StoreError, Transaction};

pub(super) async fn begin(batch: &Batch<'_>) -> Result<Transaction, StoreError> {
    batch.store.begin().await
}

/// Locks the rows of all requests. Requests whose rows stay locked by other writers leave the group, and so do those
/// whose lease is older than one that has written the row.
pub(super) async fn lock_rows(
    batch: &Batch<'_>,
    transaction: &mut Transaction,
    group: &mut Group<'_>,
) -> Result<Vec<StockRow>, StoreError> {
    let keys = group.keys();
    let locked = match batch.lock_wait {
        LockWait::Long => Some(transaction.lock_rows(&keys).await?),
        LockWait::Medium => transaction.lock_busy_rows(&keys).await?,
        LockWait::Short => transaction.lock_rows_soon(&keys).await?,
        LockWait::None => None,
    };
    let rows = match locked {
        Some(rows) => rows,
        None => lock_free_rows(batch, transaction, &keys, group).await?,
    };
    let fences: HashMap<_, _> = rows.iter().map(|row| (row.record.key, row.fence)).collect();
    group.leave(|request| {
        let fence = batch.lease_of(request)?.fence().get();
        let key = request.keys[0];
        let stored = *fences.get(&key)?;
        (stored > fence).then_some(Outcome::NeedsLease {
            fence_floor: stored,
            error: RepositoryError::StaleFence { key, fence, stored },
        })
    });
    for request in &group.requests {
        batch.meters.waits.record(request.arrived.elapsed());
    }
    Ok(rows)
}

/// Locks the rows that are free. Requests that need others leave the group.
async fn lock_free_rows(
    batch: &Batch<'_>,
    transaction: &mut Transaction,
    keys: &[StockKey],
    group: &mut Group<'_>,
) -> Result<Vec<StockRow>, StoreError> {
    let rows = transaction.lock_free_rows(keys).await?;
    let free: HashSet<_> = rows.iter().map(|row| row.record.key).collect();
    let mut others = keys.to_vec();
    others.retain(|key| !free.contains(key));
    if others.is_empty() {
        return Ok(rows);
    }
    // Some of the others may not exist.
    let others = transaction.read_rows(&others).await?;
    if !others.is_empty() {
        batch.meters.conflicts.increment(1);
    }
    let versions: HashMap<_, _> = others
        .iter()
        .map(|row| (row.record.key, row.record.version))
        .collect();
    group.leave(|request| {
        let with_version = |key: &StockKey| Some((*key, *versions.get(key)?));
        let locked: Vec<_> = request.keys.iter().filter_map(with_version).collect();
        (!locked.is_empty()).then_some(Outcome::RowsLocked(locked))
    });
    Ok(rows)
}

/// Writes rows, log entries and holds. Returns the log entries.
pub(super) async fn put(
    _batch: &Batch<'_>,
    transaction: &mut Transaction,
    writes: Writes,
    notes: &Notes,
) -> Result<Vec<LogEntry>, StoreError> {
    transaction.put_with_notes(&writes, notes).await?;
    Ok(writes.entries)
}

/// Fails if a lease has ended. Its requests leave the group, and the others need a new transaction.
pub(super) fn check_leases(batch: &Batch<'_>, group: &mut Group<'_>) -> Result<(), StoreError> {
    let has_lost_leases = group.leave(|request| {
        let is_lost = !batch.lease_of(request)?.is_valid();
        let key = request.keys[0];
        is_lost.then_some(Outcome::NeedsLease {
            fence_floor: 0,
            error: RepositoryError::LeaseLost { key },
        })
    });
    if has_lost_leases {
        return Err(Cause::LeaseLost.into());
    }
    Ok(())
}

pub(super) async fn commit(batch: &Batch<'_>, transaction: Transaction) -> Result<(), StoreError> {
    let sent = Instant::now();
    let committed = transaction.commit().await;
    batch.meters.commits.record(sent.elapsed());
    committed
}
