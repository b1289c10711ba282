//! Makes records resident. `release` gives them back to the database.
//!
//! An epoch is the time from one load of a record to the next. Its number is stored both in the
//! database row and in the Redis hash. Scripts reject other epochs. Before a record is loaded or
//! released, all its orders are written to the database. Loading and releasing both raise the row's
//! fencing token, so that a transaction that read the row earlier cannot overwrite it.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quick_cache::sync::Cache;
use redlock::internals::Mutex;

use super::Resident;
use crate::domain::operation::{MAX_INTEGER, StockKey};
use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::domain::unit_of_work::Rejection;
use crate::failpoint::planted;
use crate::repository::StockRepository as _;
use crate::repository::error::RepositoryError;
use crate::rw_lock::RwLock;
use crate::store::conflict::ConflictCause;
use crate::store::{StoreError, Transaction};

/// How long to wait for a record's pending orders to be written to the database.
pub(super) const WRITE_BACK_TIMEOUT: Duration = Duration::from_secs(5);

/// A record that has too few units is reread from the database at most this often.
const MIN_SHORTAGE_REFRESH_INTERVAL: Duration = Duration::from_millis(100);

/// For how many records the latest load and the latest refresh are remembered. Forgetting one only
/// repeats work.
const MAX_REMEMBERED_RECORDS: usize = 10_000;

/// What this instance knows of resident records.
#[derive(Debug)]
pub(super) struct ResidenceCache {
    /// For each record, the epoch on which the database and Redis last agreed.
    epochs: RwLock<HashMap<StockKey, u64>>,
    /// A mutex for each record, so that concurrent callers share one load.
    loads: Cache<StockKey, Arc<tokio::sync::Mutex<()>>>,
    /// When each record was last reread from the database because it had too few units.
    refreshed: Mutex<quick_cache::unsync::Cache<StockKey, Instant>>,
}

impl ResidenceCache {
    pub(super) fn new() -> Self {
        Self {
            epochs: RwLock::default(),
            loads: Cache::new(MAX_REMEMBERED_RECORDS),
            refreshed: Mutex::new(quick_cache::unsync::Cache::new(MAX_REMEMBERED_RECORDS)),
        }
    }

    fn epoch(&self, key: StockKey) -> Option<u64> {
        self.epochs.read().get(&key).copied()
    }

    pub(super) fn forget_epoch(&self, key: StockKey) {
        self.epochs.write().remove(&key);
    }

    /// Whether the record had too few units for an order a moment ago.
    pub(super) fn recently_lacked_units(&self, key: StockKey) -> bool {
        self.refreshed.lock().get(&key).is_some_and(is_recent)
    }

    /// Returns whether a record with too few units may be reread from the database now. If so,
    /// holds off further refreshes for `MIN_SHORTAGE_REFRESH_INTERVAL`.
    pub(super) fn try_start_refresh(&self, key: StockKey) -> bool {
        let mut refreshed = self.refreshed.lock();
        let is_due = !refreshed.get(&key).is_some_and(is_recent);
        if is_due {
            refreshed.insert(key, Instant::now());
        }
        is_due
    }
}

fn is_recent(refresh: &Instant) -> bool {
    refresh.elapsed() < MIN_SHORTAGE_REFRESH_INTERVAL
}

impl Resident {
    /// Reads a record from Redis, counting its pending units as locked. A record that is not
    /// resident is read from the database instead.
    pub(super) async fn read_with_pending_locked(
        &self,
        key: StockKey,
    ) -> Result<StockRecord, RepositoryError> {
        let until = Instant::now() + self.retry_timeout;
        while Instant::now() < until {
            if self.residences.epoch(key).is_none() {
                let row = self.read_database_row(key).await?;
                if row.resident_epoch.is_none() {
                    return Ok(row.record);
                }
            }
            let epoch = match self.ensure_resident(key).await {
                // Start over, because another instance has meanwhile moved the record into or out
                // of Redis.
                Err(RepositoryError::Store(StoreError::Conflict(_))) => continue,
                epoch => epoch?,
            };
            let seen = self.redis.read_record_state(key).await?;
            let is_usable =
                seen.epoch == Some(epoch) && (seen.accepts_orders || seen.is_being_released);
            if let Some(record) = seen.with_pending_locked().filter(|_| is_usable) {
                return Ok(record);
            }
            self.residences.forget_epoch(key);
        }
        Err(RepositoryError::Overloaded)
    }

    pub(super) async fn read_database_row(
        &self,
        key: StockKey,
    ) -> Result<StockRow, RepositoryError> {
        self.store()
            .read(key)
            .await?
            .ok_or(Rejection::NotFound { key }.into())
    }

    /// Returns the record's epoch, on which the database and Redis agree. Loads the record into
    /// Redis first if necessary.
    pub(super) async fn ensure_resident(&self, key: StockKey) -> Result<u64, RepositoryError> {
        if let Some(epoch) = self.residences.epoch(key) {
            return Ok(epoch);
        }
        let new = || Ok::<_, !>(Arc::default());
        let Ok(load) = self.residences.loads.get_or_insert_with(&key, new);
        let _loading = load.lock().await;
        loop {
            if let Some(epoch) = self.residences.epoch(key) {
                return Ok(epoch);
            }
            // NOTE: read the database row before Redis. An instance that loads the record writes a
            // new epoch (the id of that load) to Redis first, and commits it to the row afterwards.
            // If Redis were read first, the row could show an epoch that Redis seems to have lost.
            // This call would load the record again while it takes orders.
            let row = self.read_database_row(key).await?;
            let seen = self.redis.read_record_state(key).await?;
            if seen.is_being_released {
                tokio::time::sleep(Duration::from_millis(5)).await;
                continue;
            }
            let epoch = match row
                .resident_epoch
                .filter(|epoch| seen.accepts_orders && seen.epoch == Some(*epoch))
            {
                Some(epoch) => epoch,
                None => self
                    .load_into_redis(&row)
                    .await
                    .inspect(|_| warn_if_redis_lost_record(&row, seen.epoch))?,
            };
            self.residences.epochs.write().insert(key, epoch);
        }
    }

    /// Loads a record into Redis under a new epoch. `row` is the row as the caller read it. Pending
    /// orders are written first, and no new order can slip in among them, because the scripts
    /// reject the old epoch.
    async fn load_into_redis(&self, row: &StockRow) -> Result<u64, RepositoryError> {
        let key = row.record.key;
        if row.resident_epoch.is_some() {
            tracing::info!(%key, "reloading a resident record from the database");
            // The row says that the record is in Redis, but Redis has no usable copy. Without that
            // copy, Redis cannot tell whether the record has unwritten orders. So wait until the
            // orders of all records (`&[]`) are in the database.
            self.sync
                .wait_until_written(&[], WRITE_BACK_TIMEOUT)
                .await?;
        } else {
            // The row says that the record is not in Redis. A Redis that was restored from a backup
            // may have orders for it anyway, so wait until those are in the database.
            self.sync
                .wait_until_written(&[key], WRITE_BACK_TIMEOUT)
                .await?;
        }
        let epoch = rand::random_range(1..=MAX_INTEGER);
        self.commit_resident_epoch(std::slice::from_ref(row), Some(epoch))
            .await?;
        tracing::debug!(%key, epoch, "loaded a record into Redis");
        Ok(epoch)
    }

    /// Sets the resident epoch of `rows`, which must be sorted by key. Fails if another instance
    /// has changed the epoch of any of them since the caller read it, or if the database names
    /// another Redis.
    pub(super) async fn commit_resident_epoch(
        &self,
        rows: &[StockRow],
        resident_epoch: Option<u64>,
    ) -> Result<(), RepositoryError> {
        let name = match resident_epoch {
            None if self.trusts_redis => None,
            _ => Some(self.name_redis().await?),
        };
        let mut transaction = self.store().begin().await?;
        let written = async {
            if let Some(name) = name {
                transaction.require_resident_redis(name).await?;
            }
            self.write_resident_epoch(rows, resident_epoch, &mut transaction)
                .await
        };
        if let Err(error) = written.await {
            transaction.rollback().await;
            return Err(error);
        }
        match transaction.commit().await {
            // The response to COMMIT was lost, so the row may or may not have changed. Report a
            // plain failure instead of an unknown outcome. No order can depend on this commit,
            // because orders use a new epoch only after the row is known to have it.
            Err(StoreError::Unknown(error)) => Err((*error).into()),
            committed => Ok(committed?),
        }
    }

    async fn write_resident_epoch(
        &self,
        before: &[StockRow],
        resident_epoch: Option<u64>,
        transaction: &mut Transaction,
    ) -> Result<(), RepositoryError> {
        let keys: Vec<_> = before.iter().map(|row| row.record.key).collect();
        let rows = transaction.lock_rows(&keys).await?;
        let residence = |row: &StockRow| (row.record.key, row.resident_epoch);
        if !rows.iter().map(residence).eq(before.iter().map(residence)) {
            return Err(ConflictCause::ResidenceChanged.into());
        }
        let mut writes = Vec::with_capacity(rows.len());
        for row in rows {
            if let Some(epoch) = resident_epoch {
                // Copy the row to Redis under the new epoch, replacing whichever epoch Redis has.
                // If this instance stalls until the database ends its transaction, it may overwrite
                // another instance's newer copy. That is safe: the transaction cannot commit, so
                // the row never gets this epoch, and no order uses it.
                let seen = self.redis.read_record_state(row.record.key).await?.epoch;
                if !self
                    .redis
                    .store_under_new_epoch(&row.record, epoch, seen)
                    .await?
                    || planted("resident-loaded")
                {
                    return Err(ConflictCause::ResidenceChanged.into());
                }
            }
            let after = StockRow {
                fence: row.fence + 1,
                resident_epoch,
                ..row
            };
            writes.push(RowWrite::new(&row, after));
        }
        Ok(transaction.write(&writes).await?)
    }
}

/// Logs a warning if the row was resident but Redis had no epoch for the record. Call it only after
/// the row has been changed: until then, another instance may just have released the record.
pub(super) fn warn_if_redis_lost_record(row: &StockRow, epoch_in_redis: Option<u64>) {
    if row.resident_epoch.is_some() && epoch_in_redis.is_none() {
        tracing::warn!(
            key = %row.record.key,
            "a resident record is missing from Redis, so accepted orders may be lost; \
             if Redis has not lost data, check REDIS_HOST and REDIS_DB"
        );
    }
}
