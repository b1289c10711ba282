//! [`Inventory`], the front door of the library. The HTTP service and the commands use it too.
//!
//! Reading order: `builder` (opening), `name` and `skus` (which record is meant), `create`,
//! `variants` (renaming and regrouping), `order`, `goods` and `requests` (changing records),
//! `reads`, `lists` (including the change feed), `error`.

#![allow(
    clippy::missing_errors_doc,
    reason = "`Code` says what each error means"
)]

mod builder;
mod call;
mod create;
mod error;
mod goods;
mod line;
mod lists;
mod name;
mod order;
mod order_status;
mod order_totals;
mod reads;
mod requests;
mod skus;
mod variants;
#[cfg(feature = "service")]
mod warm_up;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;

pub use self::builder::InventoryBuilder;
pub use self::call::Call;
pub use self::create::{Created, MAX_NEW_RECORDS, NewRecord};
pub use self::error::Error;
pub(crate) use self::error::ErrorKind;
pub use self::goods::Adjustment;
pub use self::line::Line;
pub use self::lists::Selection;
pub use self::name::RecordName;
pub use self::order::{LockOrder, MoveOrder, Order};
pub use self::order_status::{LineStatus, OrderStatus};
pub use self::order_totals::OrderTotals;
pub use self::requests::EarlierAnswer;
pub use crate::domain::hold::ExpiredLine;
pub use crate::settings::RepositoryKind;

use self::skus::SkuCache;
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::{StockRecord, StockRow};
use crate::domain::sku::{Sku, WithSku};
use crate::instance::Instance;
use crate::repository::{Read, StockRepository};
use crate::store::Store;

/// How long [`Inventory::close`] waits for requests in flight.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(20);

/// The stock of a shop: creates, reads and changes records. Needs a Tokio runtime.
///
/// Clones are cheap, and share connections and caches. Any number of processes may share a
/// database, even while `stock serve` is running. Expired holds are unlocked in the background,
/// until the last clone is dropped or closed.
#[derive(Debug, Clone)]
pub struct Inventory {
    instance: Arc<Instance>,
    skus: Arc<SkuCache>,
    /// `Some` if this inventory owns the instance, and so has to stop its background tasks.
    _stop_on_drop: Option<Arc<StopBackgroundOnDrop>>,
}

/// Stops the background tasks of an instance when the last clone of its inventory is dropped.
#[derive(Debug)]
struct StopBackgroundOnDrop(Arc<Instance>);

impl Drop for StopBackgroundOnDrop {
    fn drop(&mut self) {
        self.0.stop_background();
    }
}

impl Inventory {
    /// Returns a builder that opens the database at this URL: `sqlite:shop.db`, `mysql://…` or
    /// `mariadb://…`.
    pub fn builder(database_url: &str) -> InventoryBuilder {
        InventoryBuilder::new(database_url)
    }

    /// Uses an instance whose background jobs someone else stops.
    pub(crate) fn sharing(instance: Arc<Instance>) -> Self {
        Self {
            instance,
            skus: Arc::new(SkuCache::new()),
            _stop_on_drop: None,
        }
    }

    /// Uses an instance, and stops its background jobs when the last clone is dropped.
    pub(crate) fn owning(instance: Instance) -> Self {
        let instance = Arc::new(instance);
        Self {
            _stop_on_drop: Some(Arc::new(StopBackgroundOnDrop(instance.clone()))),
            ..Self::sharing(instance)
        }
    }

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
    /// assert_eq!(shirts.levels.locked(), 2);
    /// assert_eq!(shirts.levels.stock(), 10);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get(&self, name: impl Into<RecordName>) -> Result<StockRecord, Error> {
        Ok(self.read(name).await?.record)
    }

    /// Like [`get`](Self::get), but also reports which cache level had the record.
    pub(crate) async fn read(&self, name: impl Into<RecordName>) -> Result<Read, Error> {
        let key = self.key(name).await?;
        Ok(self.repository().read(key).await?)
    }

    /// Returns the records that these SKUs have in these warehouses, oldest first.
    ///
    /// Missing SKUs and records are not cached, because other instances are not notified when one
    /// is created.
    pub(crate) async fn read_by_skus(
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
            None => Box::pin(self.read_with_resident_records(&keys)).await?,
        };
        records.sort_unstable_by_key(|record| record.id);
        self.with_skus(records, |record| record.key).await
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

    /// Finishes requests in flight, releases leases and closes the connections, for all clones.
    /// Returns false if that took longer than 20 seconds. Acknowledged changes are safe in any
    /// case.
    pub async fn close(&self) -> bool {
        self.instance.close(CLOSE_TIMEOUT).await
    }

    /// The parts behind the inventory: database, repository, cache and locks.
    pub(crate) fn instance(&self) -> &Arc<Instance> {
        &self.instance
    }

    fn repository(&self) -> &dyn StockRepository {
        self.instance.repository().as_ref()
    }

    fn store(&self) -> &Store {
        self.instance.store()
    }
}
