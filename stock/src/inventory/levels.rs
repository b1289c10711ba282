//! Reads records by SKU through the cache.

use futures_util::future::try_join_all;

use super::Inventory;
use super::error::Error;
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::{StockRecord, StockRow};
use crate::domain::sku::{Sku, WithSku};

impl Inventory {
    /// Returns the records that these SKUs have in these warehouses, oldest first.
    ///
    /// Missing SKUs and records are not cached, because other instances are not notified when one
    /// is created.
    pub(crate) async fn levels(
        &self,
        skus: &[Sku],
        warehouse_ids: &[Id],
    ) -> Result<Vec<WithSku<StockRecord>>, Error> {
        let mut keys = Vec::with_capacity(skus.len() * warehouse_ids.len());
        for variant_id in self.variants_of(skus).await?.into_values() {
            keys.extend(warehouse_ids.iter().map(|&warehouse_id| StockKey {
                variant_id,
                warehouse_id,
            }));
        }
        // Remove duplicate keys. After a rename the old SKU still works, so two SKUs can name the
        // same record.
        keys.sort_unstable();
        keys.dedup();
        let mut records = match self.instance.cache() {
            Some(cache) => cache.read_many(&keys).await?,
            None => Box::pin(self.read_without_cache(&keys)).await?,
        };
        records.sort_unstable_by_key(|record| record.id);
        self.with_skus(records, |record| record.key).await
    }

    /// Reads records for the resident repository, which has no cache. Resident records are read
    /// from Redis, because their database rows lack the orders that are not written back yet.
    async fn read_without_cache(&self, keys: &[StockKey]) -> Result<Vec<StockRecord>, Error> {
        let rows = self.store().read_together(keys).await?;
        let read = |row: StockRow| async move {
            if row.resident_epoch.is_none() {
                return Ok(row.record);
            }
            self.repository().get(row.record.key).await
        };
        Ok(try_join_all(rows.into_iter().map(read)).await?)
    }
}
