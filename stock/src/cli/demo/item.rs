//! The articles of the demo.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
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

/// The SKUs that go on sale, one after another. The list ends, so that a forgotten demo cannot fill
/// the disk.
pub(super) fn sku_sequence(prefix: &str) -> impl Iterator<Item = String> {
    PRODUCT_NAMES
        .into_iter()
        .flat_map(move |product| COLOURS.map(|colour| format!("{prefix}{product}-{colour}")))
}

/// An article on sale.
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
    /// Creates the record of an article. Safe to retry.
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

    /// The id of a new order.
    pub(super) fn next_order_id(&self) -> String {
        let number = self.orders.fetch_add(1, Ordering::Relaxed) + 1;
        format!("{}-{number}", self.sku)
    }

    /// What its buyers were told.
    pub(super) fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock()
    }

    /// How long it has been on sale.
    pub(super) fn age(&self) -> Duration {
        self.created_at.elapsed()
    }
}
