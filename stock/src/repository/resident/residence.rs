//! Makes records resident. `release` gives them back to the database.
//!
//! An epoch is the time from one load of a record to the next. The row in the database has its
//! number, and so has the hash in Redis. Scripts reject other epochs. Before a record is loaded or
//! released, the database gets all its orders. Both raise the fence of the row, so that no writer
//! that has read the row before can write over it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use moka::sync::Cache;
use tokio::sync::Mutex;

use super::Resident;
use crate::domain::operation::{MAX_INTEGER, StockKey};
use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::domain::unit_of_work::Rejection;
use crate::failpoint::planted;
use crate::repository::StockRepository as _;
use crate::repository::error::RepositoryError;
use crate::store::conflict::Cause;
use crate::store::{StoreError, Transaction};

/// How long the database may take to get the orders of a record.
pub(super) const WRITE_BACK_TIMEOUT: Duration = Duration::from_secs(5);

/// How often the row of a record is read because units are missing.
const MIN_REFRESH_INTERVAL: Duration = Duration::from_millis(100);

/// What this instance knows of resident records.
#[derive(Debug)]
pub(super) struct ResidenceCache {
    /// The epochs that both the database and Redis had.
    pub(super) epochs: Cache<StockKey, u64>,
    /// Callers that need the same record wait for one load.
    loads: Cache<StockKey, Arc<Mutex<()>>>,
    /// Records whose rows were read a moment ago, because units were missing.
    refreshed: Cache<StockKey, ()>,
}

impl ResidenceCache {
    pub(super) fn new() -> Self {
        Self {
            epochs: Cache::new(u64::MAX),
            loads: Cache::builder()
                .time_to_idle(2 * WRITE_BACK_TIMEOUT)
                .build(),
            refreshed: Cache::builder().time_to_live(MIN_REFRESH_INTERVAL).build(),
        }
    }

    /// Whether units of the record were missing a moment ago.
    pub(super) fn was_recently_short(&self, key: StockKey) -> bool {
        self.refreshed.contains_key(&key)
    }

    /// Whether the record's row may be read again because units are missing.
    pub(super) fn try_start_refresh(&self, key: StockKey) -> bool {
        self.refreshed.entry(key).or_insert(()).is_fresh()
    }
}

impl Resident {
    /// The record with the units that Redis has promised. If the record is not resident, it comes
    /// from the database.
    pub(super) async fn read_with_pending(
        &self,
        key: StockKey,
    ) -> Result<StockRecord, RepositoryError> {
        let until = Instant::now() + self.retry_timeout;
        while Instant::now() < until {
            if !self.residences.epochs.contains_key(&key) {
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
            let seen = self.redis.read_row(key).await?;
            let is_usable =
                seen.epoch == Some(epoch) && (seen.accepts_orders || seen.is_being_released);
            if let Some(record) = seen.with_pending_locked().filter(|_| is_usable) {
                return Ok(record);
            }
            self.residences.epochs.invalidate(&key);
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

    /// The epoch that both the database and Redis have of a record. Makes it resident if it is not.
    pub(super) async fn ensure_resident(&self, key: StockKey) -> Result<u64, RepositoryError> {
        if let Some(epoch) = self.residences.epochs.get(&key) {
            return Ok(epoch);
        }
        let load = self.residences.loads.get_with(key, Arc::default);
        let _loading = load.lock().await;
        loop {
            if let Some(epoch) = self.residences.epochs.get(&key) {
                return Ok(epoch);
            }
            // NOTE: read the database row before Redis. An instance that loads the record writes a
            // new epoch (the id of that load) to Redis first, and commits it to the row afterwards.
            // If Redis were read first, the row could show an epoch that Redis seems to have lost.
            // This call would load the record again while it takes orders.
            let row = self.read_database_row(key).await?;
            let seen = self.redis.read_row(key).await?;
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
                    .inspect(|_| warn_if_lost(&row, seen.epoch))?,
            };
            self.residences.epochs.insert(key, epoch);
        }
    }

    /// Makes a record resident in a new epoch; the row is as the caller has read it. Scripts reject
    /// the old epoch, so no order can join those that are written first.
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
        self.set_residence(std::slice::from_ref(row), Some(epoch))
            .await?;
        tracing::debug!(%key, epoch, "loaded a record into Redis");
        Ok(epoch)
    }

    /// Changes the residence of rows, unless another instance has done so for one of them since the
    /// caller read it. They must be sorted by key.
    pub(super) async fn set_residence(
        &self,
        rows: &[StockRow],
        resident_epoch: Option<u64>,
    ) -> Result<(), RepositoryError> {
        let mut transaction = self.store().begin().await?;
        if let Err(error) = self
            .write_residence(rows, resident_epoch, &mut transaction)
            .await
        {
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

    async fn write_residence(
        &self,
        before: &[StockRow],
        resident_epoch: Option<u64>,
        transaction: &mut Transaction,
    ) -> Result<(), RepositoryError> {
        let keys: Vec<_> = before.iter().map(|row| row.record.key).collect();
        let rows = transaction.lock_rows(&keys).await?;
        let residence = |row: &StockRow| (row.record.key, row.resident_epoch);
        if !rows.iter().map(residence).eq(before.iter().map(residence)) {
            return Err(Cause::ResidenceChanged.into());
        }
        let mut writes = Vec::with_capacity(rows.len());
        for row in rows {
            if let Some(epoch) = resident_epoch {
                // Copy the row to Redis under the new epoch, replacing whichever epoch Redis has.
                // If this instance stalls until the database ends its transaction, it may overwrite
                // another instance's newer copy. That is safe: the transaction cannot commit, so
                // the row never gets this epoch, and no order uses it.
                let seen = self.redis.read_row(row.record.key).await?.epoch;
                if !self.redis.load_record(&row.record, epoch, seen).await?
                    || planted("resident-loaded")
                {
                    return Err(Cause::ResidenceChanged.into());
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

/// Warns if the row was resident, and Redis had no epoch of the record. Call it only after the row
/// has been changed: until then, another instance may just have released the record.
pub(super) fn warn_if_lost(row: &StockRow, epoch_in_redis: Option<u64>) {
    if row.resident_epoch.is_some() && epoch_in_redis.is_none() {
        tracing::warn!(
            key = %row.record.key,
            "a resident record is missing from Redis, so accepted orders may be lost; \
             if Redis has not lost data, check REDIS_HOST and REDIS_DB"
        );
    }
}
