//! Gives resident records back to the database.
//!
//! A *mark* in Redis stops a record from accepting orders, and keeps buyers from making it resident
//! again. A request marks all its records at once, and renews the marks until it has ended.
//!
//! If the instance dies, the counts of pending units expire with the marks. So if a count is
//! missing, the stream may still contain orders for that record.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use futures_util::future::try_join_all;

use super::Resident;
use super::redis::RELEASE_MARK_TTL_MS;
use super::residence::{WRITE_BACK_TIMEOUT, warn_if_redis_lost_record};
use crate::domain::operation::StockKey;
use crate::domain::record::StockRow;
use crate::domain::unit_of_work::Rejection;
use crate::repository::StockRepository as _;
use crate::repository::error::RepositoryError;

const RELEASE_MARK_RENEWAL_INTERVAL: Duration = Duration::from_millis(RELEASE_MARK_TTL_MS / 4);

impl Resident {
    /// Ends the residence of these records: their orders are written, and every repository may
    /// change them again. Returns how many of them were resident. The next lock here makes a record
    /// resident again.
    ///
    /// # Errors
    ///
    /// Returns a [`RepositoryError`] if one of the records cannot be released. The others may then
    /// stay resident too.
    ///
    /// # Cancel safety
    ///
    /// A dropped future may leave the records closed for two seconds.
    pub async fn release(&self, keys: &[StockKey]) -> Result<usize, RepositoryError> {
        let rows = self.read_database_rows(keys).await?;
        let resident = rows.iter().filter(|row| row.resident_epoch.is_some());
        let keys = BTreeSet::from_iter(resident.map(|row| row.record.key));
        let keys = Vec::from_iter(keys);
        self.with_records_moved_to_database(&keys, async { Ok(keys.len()) })
            .await
    }

    /// Finds a record that is resident in a different Redis server, or that this server has lost.
    /// Releasing it would lose any orders that are pending on the other server.
    pub(crate) async fn find_resident_elsewhere_or_lost(
        &self,
        keys: &[StockKey],
    ) -> Result<Option<StockKey>, RepositoryError> {
        let mut rows = self.read_database_rows(keys).await?;
        rows.retain(|row| row.resident_epoch.is_some());
        let read = |row: &StockRow| self.redis.read_record_state(row.record.key);
        let in_redis = try_join_all(rows.iter().map(read)).await?;
        let mut both = rows.iter().zip(in_redis);
        let missing = both.find(|(row, seen)| seen.epoch != row.resident_epoch);
        Ok(missing.map(|(row, _)| row.record.key))
    }

    /// Moves these records back to the database, and runs `work` before a buyer can make any of
    /// them resident again.
    pub(crate) async fn with_records_moved_to_database<T, E: From<RepositoryError>>(
        &self,
        keys: &[StockKey],
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        // If none of the records is resident (sold from Redis), just do the work, without marking
        // them in Redis. A mark keeps orders for its record waiting, so a steady stream of calls
        // that set marks would block those orders forever.
        if self.resident_rows(keys).await?.is_empty() {
            return work.await;
        }
        let mut ended = HashMap::new();
        let marked_work = async {
            self.redis.mark_for_release(keys).await?;
            ended = self.end_residence(keys).await?;
            work.await
        };
        let outcome = tokio::select! {
            outcome = marked_work => outcome,
            never = self.keep_renewing_release_marks(keys) => match never {},
        };
        // Ignore a failure to remove the marks, because they expire by themselves.
        let _ = self.redis.remove_release_marks(keys, &ended).await;
        outcome
    }

    async fn keep_renewing_release_marks(&self, keys: &[StockKey]) -> ! {
        loop {
            tokio::time::sleep(RELEASE_MARK_RENEWAL_INTERVAL).await;
            // Ignore a failed renewal. The mark may expire, and an order may move the record back
            // into Redis. That is safe: the database rejects the caller's change to such a record,
            // and the request is retried.
            let _ = self.redis.mark_for_release(keys).await;
        }
    }

    /// Waits until the orders of the marked records are written, then moves the records back to the
    /// database in one transaction. Returns the epochs that they had in Redis.
    async fn end_residence(
        &self,
        keys: &[StockKey],
    ) -> Result<HashMap<StockKey, u64>, RepositoryError> {
        let rows = self.resident_rows(keys).await?;
        if rows.is_empty() {
            return Ok(HashMap::new());
        }
        let keys: Vec<_> = rows.iter().map(|row| row.record.key).collect();
        // NOTE: mark the records in Redis again after reading the rows, which stops new orders for
        // them. The caller has marked them already, but another request may have removed that mark.
        // Redis must accept no order while the database takes a record back.
        let epochs = self.redis.mark_for_release(&keys).await?;
        for key in &keys {
            self.residences.forget_epoch(*key);
        }
        let in_redis = |row: &StockRow| epochs.get(&row.record.key).copied();
        // Wait until the orders in Redis are written to the database. An epoch identifies one load
        // of a record into Redis. If Redis and the rows have the same epochs, Redis knows which of
        // these records have unwritten orders, so wait only for them. Otherwise wait for the orders
        // of all records (`&[]`).
        if rows.iter().all(|row| in_redis(row) == row.resident_epoch) {
            self.sync
                .wait_until_written(&keys, WRITE_BACK_TIMEOUT)
                .await?;
        } else {
            self.sync
                .wait_until_written(&[], WRITE_BACK_TIMEOUT)
                .await?;
        }
        self.commit_resident_epoch(&rows, None).await?;
        for row in &rows {
            warn_if_redis_lost_record(row, in_redis(row));
        }
        Ok(epochs)
    }

    /// The rows of those records that are resident, sorted by key.
    async fn resident_rows(&self, keys: &[StockKey]) -> Result<Vec<StockRow>, RepositoryError> {
        let mut rows = self.store().read_many(keys).await?;
        rows.retain(|row| row.resident_epoch.is_some());
        Ok(rows)
    }

    /// Returns the rows of these records in the same order. Fails if a record does not exist.
    pub(super) async fn read_database_rows(
        &self,
        keys: &[StockKey],
    ) -> Result<Vec<StockRow>, RepositoryError> {
        let rows = self.store().read_many(keys).await?.into_iter();
        let rows = HashMap::<_, _>::from_iter(rows.map(|row| (row.record.key, row)));
        let row_of = |&key| rows.get(&key).copied().ok_or(Rejection::NotFound { key });
        Ok(keys.iter().map(row_of).collect::<Result<_, _>>()?)
    }
}
