//! Reads many records through the cache, for a caller or to warm the cache. Each batch takes one
//! round trip to Redis, and one query for the records that Redis lacks.

use std::time::Instant;

use super::cached::{Cached, MAX_READ_TIME_FOR_REDIS_WRITE};
use crate::domain::operation::StockKey;
use crate::domain::record::{StockRecord, StockRow};
use crate::repository::error::RepositoryError;
use crate::repository::{Level, StockRepository as _};

/// The records that were fetched from Redis and from the database.
pub(super) struct FetchedRecords {
    pub(super) from_redis: Vec<StockRecord>,
    pub(super) from_database: Vec<StockRow>,
}

impl Cached {
    /// Returns the requested records that exist, each from the nearest level that has it. Their
    /// order is undefined.
    pub(crate) async fn read_many(
        &self,
        keys: &[StockKey],
    ) -> Result<Vec<StockRecord>, RepositoryError> {
        let mut records = Vec::with_capacity(keys.len());
        let mut missing = Vec::new();
        for &key in keys {
            match self.shared.local.get(key) {
                Some(record) => records.push(record),
                None => missing.push(key),
            }
        }
        self.count_reads(Level::Local, records.len());
        if missing.is_empty() {
            return Ok(records);
        }
        // Box the future, so that a cache hit does not have to copy the large state of a database
        // query.
        let fetched = Box::pin(self.fetch_and_cache_many(&missing)).await?;
        self.count_reads(Level::Redis, fetched.from_redis.len());
        self.count_reads(Level::Database, fetched.from_database.len());
        records.extend(fetched.from_redis);
        records.extend(fetched.from_database.iter().map(|row| row.record));
        Ok(records)
    }

    /// Reads these records from Redis or else from the database, and caches them. Resident records
    /// are not cached.
    pub(super) async fn fetch_and_cache_many(
        &self,
        keys: &[StockKey],
    ) -> Result<FetchedRecords, RepositoryError> {
        let stamp = self.shared.local.new_read_stamp();
        let mut from_redis = Vec::new();
        let mut missing = Vec::new();
        for (&key, record) in keys.iter().zip(self.read_from_redis(keys).await) {
            match record {
                Some(record) => {
                    self.shared.local.put_unless_outdated(record, stamp);
                    from_redis.push(record);
                }
                None => missing.push(key),
            }
        }
        Ok(FetchedRecords {
            from_redis,
            from_database: self.fetch_rows(&missing).await?,
        })
    }

    async fn fetch_rows(&self, keys: &[StockKey]) -> Result<Vec<StockRow>, RepositoryError> {
        let stamp = self.shared.local.new_read_stamp();
        let started = Instant::now();
        let rows = self.store().read_with_shared_query(keys).await?;
        let is_recent = started.elapsed() < MAX_READ_TIME_FOR_REDIS_WRITE;
        for row in &rows {
            if row.resident_epoch.is_some() {
                self.note_existence_seen_by_caller(&row.record);
                continue;
            }
            self.shared.local.put_unless_outdated(row.record, stamp);
            // Make later reads of this record start a new query instead of sharing one in flight.
            // That query may have started before the record was created, and would return "not
            // found".
            self.shared.single_flight.stop_sharing(row.record.key);
            if is_recent {
                self.shared.queue_write(row.record, stamp);
            }
        }
        Ok(rows)
    }

    fn count_reads(&self, level: Level, records: usize) {
        self.shared.reads[level as usize].increment(records as u64);
    }
}
