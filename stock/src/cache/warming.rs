//! Loads records into the cache before anyone asks for them.

use super::cached::Cached;
use crate::domain::operation::{Id, StockKey};
use crate::repository::StockRepository as _;
use crate::repository::error::RepositoryError;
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

impl Cached {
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
}
