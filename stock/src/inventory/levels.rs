//! Reads records through the cache.

use futures_util::future::try_join_all;

use super::Inventory;
use super::error::Error;
use super::name::RecordName;
use crate::domain::operation::StockKey;
use crate::domain::record::{StockRecord, StockRow};
use crate::domain::sku::WithSku;
use crate::repository::Read;
use crate::store::MAX_PAGE;

impl Inventory {
    /// Returns a record, from the nearest cache that has it.
    ///
    /// # Examples
    ///
    /// Units in a cart are still in stock, but no longer available.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 10).await?;
    /// inventory.order("42").lock([("TEE-M", 2)]).await?;
    ///
    /// let shirts = inventory.get("TEE-M").await?;
    /// assert_eq!(shirts.available(), 8);
    /// assert_eq!(shirts.locked(), 2);
    /// assert_eq!(shirts.stock(), 10);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get(&self, name: impl Into<RecordName>) -> Result<StockRecord, Error> {
        Ok(self.read(name.into()).await?.record)
    }

    /// Like [`get`](Self::get), but also reports which cache level had the record.
    pub(crate) async fn read(&self, name: RecordName) -> Result<Read, Error> {
        self.read_record(
            name,
            |key| async move { Ok(self.repository().read(key).await?) },
        )
        .await
    }

    /// Returns up to 1,000 records from the nearest caches that have them, as a product page needs
    /// them. Each record appears once, oldest first. Unknown SKUs and missing records are left out,
    /// and cost a query each time. A SKU alone means warehouse 0, so to find an item in all
    /// warehouses, [list](Self::list) a [`Selection::sku`](super::Selection::sku).
    ///
    /// # Examples
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create_all([("TEE-M", 10), ("MUG", 4)]).await?;
    ///
    /// let levels = inventory.levels(["MUG", "GIFT-CARD"]).await?;
    /// assert_eq!(levels.len(), 1);
    /// assert_eq!(levels[0].sku.as_deref(), Some("MUG"));
    /// assert_eq!(levels[0].available(), 4);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn levels(
        &self,
        names: impl IntoIterator<Item = impl Into<RecordName>>,
    ) -> Result<Vec<WithSku<StockRecord>>, Error> {
        let names: Vec<RecordName> = names.into_iter().map(Into::into).collect();
        if names.len() > MAX_PAGE as usize {
            return Err(Error::invalid(format!(
                "{} records in one read; expected at most {MAX_PAGE}",
                names.len()
            )));
        }
        self.with_timeout(async {
            let mut keys = self.keys_of_known_skus(&names).await?;
            // Remove duplicate keys. After a rename the old SKU still works, so two SKUs can name
            // the same record.
            keys.sort_unstable();
            keys.dedup();
            let mut records = match self.instance.cache() {
                Some(cache) => cache.read_many(&keys).await?,
                None => Box::pin(self.read_with_resident_records(&keys)).await?,
            };
            records.sort_unstable_by_key(|record| record.id);
            self.with_skus(records, |record| record.key).await
        })
        .await
    }

    /// Reads records for the resident repository, which has no cache. Resident records are read
    /// from Redis, because their database rows lack the orders that are not written back yet.
    async fn read_with_resident_records(
        &self,
        keys: &[StockKey],
    ) -> Result<Vec<StockRecord>, Error> {
        let rows = self.store().read_with_shared_query(keys).await?;
        let read = |row: StockRow| async move {
            if row.resident_epoch.is_none() {
                return Ok(row.record);
            }
            self.repository().get(row.record.key).await
        };
        Ok(try_join_all(rows.into_iter().map(read)).await?)
    }
}
