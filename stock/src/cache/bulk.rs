//! Reads many records through the cache, for a caller or to warm the cache. Each batch takes one
//! round trip to Redis, and one query for the records that Redis lacks.

use std::time::Instant;

use super::cached::{Cached, MAX_READ_TIME_FOR_REDIS_WRITE};
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::{StockRecord, StockRow};
use crate::repository::error::RepositoryError;
use crate::repository::{Level, StockRepository as _};
use crate::settings::WarmList;
use crate::store::{MAX_PAGE, PageSize};

/// Where warmed-up records came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Warmed {
    /// Records that Redis had.
    pub redis: usize,
    /// Records that came from the database.
    pub database: usize,
    /// Keys without a record, and resident records.
    pub missing: usize,
}

/// The records that were fetched from Redis and from the database.
struct FetchedRecords {
    from_redis: Vec<StockRecord>,
    from_database: Vec<StockRow>,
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

    /// Loads records into both cache levels: this process and Redis.
    ///
    /// # Errors
    ///
    /// Returns [`RepositoryError::Store`] if the database fails. If Redis does not respond, all
    /// records come from the database.
    pub async fn warm(&self, keys: &[StockKey]) -> Result<Warmed, RepositoryError> {
        let mut warmed = Warmed::default();
        for keys in keys.chunks(MAX_PAGE as usize) {
            let fetched = self.fetch_and_cache_many(keys).await?;
            let rows = fetched.from_database.iter();
            let loaded = rows.filter(|row| row.resident_epoch.is_none()).count();
            warmed.redis += fetched.from_redis.len();
            warmed.database += loaded;
            warmed.missing += keys.len() - fetched.from_redis.len() - loaded;
        }
        Ok(warmed)
    }

    /// Like [`warm`](Self::warm). A SKU stands for its records in all warehouses, and counts as
    /// missing if it is unknown.
    pub(crate) async fn warm_list(&self, list: &WarmList) -> Result<Warmed, RepositoryError> {
        let mut keys = list.keys.clone();
        let mut unknown = 0;
        for skus in list.skus.chunks(MAX_PAGE as usize) {
            let bindings = self.store().bindings_of_skus(skus).await?;
            unknown += skus
                .iter()
                .filter(|sku| !bindings.contains_key(*sku))
                .count();
            let variant_ids = Vec::from_iter(bindings.values().map(|binding| binding.variant_id));
            keys.extend(self.keys_of_variants(&variant_ids).await?);
        }
        keys.sort_unstable();
        keys.dedup();
        let mut warmed = self.warm(&keys).await?;
        warmed.missing += unknown;
        Ok(warmed)
    }

    async fn keys_of_variants(&self, variant_ids: &[Id]) -> Result<Vec<StockKey>, RepositoryError> {
        let size = PageSize::clamped(MAX_PAGE);
        let mut keys = Vec::new();
        let mut cursor = Some(0);
        while cursor.is_some() {
            let page = self
                .store()
                .list_records_of_variants(variant_ids, None, cursor, size);
            let page = page.await?;
            keys.extend(page.items.iter().map(|record| record.item.key));
            cursor = page.next;
        }
        Ok(keys)
    }

    /// Reads these records from Redis or else from the database, and caches them. Resident records
    /// are not cached.
    async fn fetch_and_cache_many(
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
                self.shared.queue_write(row.record.key, Some(row.record));
            }
        }
        Ok(rows)
    }

    fn count_reads(&self, level: Level, records: usize) {
        self.shared.reads[level as usize].increment(records as u64);
    }
}
