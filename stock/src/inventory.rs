//! [`Inventory`], the front door of the library. The HTTP service and the commands use it too.
//!
//! Reading order: `builder` (opening), `name` and `skus` (which record is meant), `create`,
//! `variants` (renaming and regrouping), `order`, `basket`, `goods` and `requests` (changing
//! records), `levels`, `reads`, `lists` and `feed` (reading them), `health`, `limits`, `error`.

#![allow(
    clippy::missing_errors_doc,
    reason = "`Code` says what each error means"
)]

mod basket;
mod builder;
mod call;
mod create;
mod error;
mod feed;
mod goods;
mod health;
mod levels;
mod limits;
mod line;
mod lists;
mod name;
mod open_orders;
mod order;
mod order_status;
mod order_totals;
mod reads;
mod requests;
mod short_line;
mod skus;
mod variants;
#[cfg(feature = "service")]
mod warm_up;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;

pub use self::basket::Basket;
pub(crate) use self::basket::BasketOperation;
pub use self::builder::InventoryBuilder;
pub use self::call::Call;
pub use self::create::{Created, MAX_NEW_RECORDS, NewRecord};
pub use self::error::Error;
pub(crate) use self::error::ErrorKind;
pub use self::feed::ChangePage;
pub use self::goods::Adjustment;
pub use self::line::Line;
pub use self::lists::Selection;
pub use self::name::RecordName;
pub use self::order::{LockOrder, MoveOrder, Order};
pub use self::order_status::{LineStatus, OrderStatus};
pub use self::order_totals::OrderTotals;
pub use self::requests::EarlierAnswer;
pub use self::short_line::ShortLine;

use self::feed::Feed;
use self::health::HealthCache;
use self::skus::SkuCache;
use crate::instance::Instance;
use crate::repository::StockRepository;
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
    shared: Arc<Shared>,
    /// `Some` if this inventory owns the instance, and so has to stop its background tasks.
    _stop_on_drop: Option<Arc<StopBackgroundOnDrop>>,
}

/// What the clones of an inventory share, besides the instance.
#[derive(Debug)]
struct Shared {
    read_permits: Semaphore,
    skus: SkuCache,
    feed: Feed,
    health: HealthCache,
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
    ///
    /// # Examples
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// use stock::Inventory;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// let builder = Inventory::builder(&url).timeout(Duration::from_secs(5));
    /// let inventory = builder.open().await?;
    /// inventory.create("TEE-M", 10).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn builder(database_url: &str) -> InventoryBuilder {
        InventoryBuilder::new(database_url)
    }

    /// Uses an instance whose background jobs someone else stops. `max_reads` limits the reads that
    /// [take a permit](Self::with_read_permit).
    pub(crate) fn sharing(instance: Arc<Instance>, max_reads: usize) -> Self {
        Self {
            instance,
            shared: Arc::new(Shared {
                read_permits: Semaphore::new(max_reads),
                skus: SkuCache::new(),
                feed: Feed::default(),
                health: HealthCache::default(),
            }),
            _stop_on_drop: None,
        }
    }

    /// Uses an instance, and stops its background jobs when the last clone is dropped.
    pub(crate) fn owning(instance: Instance) -> Self {
        let instance = Arc::new(instance);
        Self {
            _stop_on_drop: Some(Arc::new(StopBackgroundOnDrop(instance.clone()))),
            ..Self::sharing(instance, Semaphore::MAX_PERMITS)
        }
    }

    /// Finishes requests in flight, releases leases and closes the connections, for all clones.
    /// Returns false if that took longer than 20 seconds. Acknowledged changes are safe in any
    /// case. From then on, calls that read or change the stock fail with `not_ready`, even one that
    /// is waiting for [changes](Self::changes).
    ///
    /// # Examples
    ///
    /// ```
    /// use stock::Code;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 10).await?;
    /// assert!(inventory.close().await);
    ///
    /// let error = inventory.get("TEE-M").await.unwrap_err();
    /// assert_eq!(error.code(), Code::NotReady);
    /// assert!(!error.is_retryable());
    /// # Ok(())
    /// # }
    /// ```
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
