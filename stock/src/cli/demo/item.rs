//! The items that the demo sells.

use std::sync::MutexGuard;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use redlock::internals::Mutex;
use tokio_util::sync::CancellationToken;

use super::tally::Tally;
use crate::domain::operation::StockKey;
use crate::inventory::{Error, Inventory};

const PRODUCT_NAMES: [&str; 10] = [
    "SNEAKER", "HOODIE", "CONSOLE", "VINYL", "WATCH", "JACKET", "CAMERA", "PHONE", "BAG", "CAP",
];

const COLOURS: [&str; 10] = [
    "RED", "BLUE", "GREEN", "BLACK", "WHITE", "GOLD", "PINK", "GREY", "TEAL", "SAND",
];

/// Returns the SKUs in the order in which they go on sale. The list is finite, so that a forgotten
/// demo cannot fill the disk.
pub(super) fn sku_sequence(prefix: &str) -> impl Iterator<Item = String> {
    PRODUCT_NAMES
        .into_iter()
        .flat_map(move |product| COLOURS.map(|colour| format!("{prefix}{product}-{colour}")))
}

/// An item on sale.
#[derive(Debug)]
pub(super) struct Item {
    pub(super) sku: String,
    pub(super) key: StockKey,
    pub(super) units: u64,
    /// Cancelled when a buyer cannot get a single unit.
    pub(super) sold_out: CancellationToken,
    created_at: Instant,
    orders: AtomicU64,
    tally: Mutex<Tally>,
}

impl Item {
    /// Creates the record of an item. Safe to retry.
    pub(super) async fn create(
        inventory: &Inventory,
        sku: &str,
        units: u64,
    ) -> Result<Self, Error> {
        let record = inventory.create(sku, units).await?;
        Ok(Self {
            sku: sku.to_owned(),
            key: record.key,
            units,
            sold_out: CancellationToken::new(),
            created_at: Instant::now(),
            orders: AtomicU64::new(0),
            tally: Mutex::default(),
        })
    }

    /// Returns a new order id.
    pub(super) fn next_order_id(&self) -> String {
        let number = self.orders.fetch_add(1, Ordering::Relaxed) + 1;
        format!("{}-{number}", self.sku)
    }

    /// Returns the tally of the responses that this item's buyers received.
    pub(super) fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock()
    }

    /// Returns how long the item has been on sale.
    pub(super) fn age(&self) -> Duration {
        self.created_at.elapsed()
    }
}
