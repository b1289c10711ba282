//! A short sale with a new instance on each node. All baskets share one article.

use std::time::Duration;

use stock::StockKey;
use testkit::RedisServer;

use crate::support::backends::Backend;
use crate::support::buyers::{Buyer, Buyers, Tally, Wish};
use crate::support::program::Service;
use crate::support::records::{make_many, reconciled_audit};

const LENGTH: Duration = Duration::from_secs(8);
const BUYERS_OF_AN_INSTANCE: usize = 2;

/// More than a sale can sell.
const UNITS: u64 = 1_000_000;

/// The records of a finished sale, and the baskets that got the status 200.
pub(super) struct Sale {
    keys: Vec<StockKey>,
    tally: Tally,
}

impl Sale {
    /// Creates records, and sells them through an instance for each of the URLs.
    pub(super) async fn run(backend: &Backend, urls: &[String], lock_node: &RedisServer) -> Self {
        let records = 1 + urls.len() * BUYERS_OF_AN_INSTANCE;
        let keys = make_many(backend.row_lock().as_ref(), records, UNITS).await;
        let mut instances = Vec::new();
        for url in urls {
            let settings = [
                ("DATABASE_URL", url.as_str()),
                ("REDLOCK_NODES", &lock_node.url()),
                ("REDLOCK_RESTART_GUARD", "off"),
                // Each instance must write to its own node.
                ("STOCK_ADVERTISE", "off"),
                ("RUST_LOG", "error"),
            ];
            instances.push(Service::start(&settings).await);
        }
        let clients = instances.iter().map(|instance| &instance.client);
        let clients = clients.flat_map(|client| [client; BUYERS_OF_AN_INSTANCE]);
        let mut buyers = Buyers::default();
        // Only one buyer changes the second record. So its write still succeeds after an abort.
        for (client, own) in clients.zip(&keys[1..]) {
            let basket = Wish::HeldBasket([keys[0], *own].map(|key| key.variant_id.get()));
            buyers.add(Buyer::Hasty, client, move |_| basket);
        }
        tokio::time::sleep(LENGTH).await;
        let tally = buyers.end().await;
        assert!(!tally.successes.is_empty(), "every basket was rejected");
        Self { keys, tally }
    }

    /// Checks that the levels, the log and the holds have the sold baskets, and nothing else.
    pub(super) async fn assert_agreement(&self, backend: &Backend) {
        for key in &self.keys {
            let baskets = self.tally.sold(key.variant_id.get());
            let mut orders: Vec<_> = baskets.map(|basket| basket.id.clone()).collect();
            orders.sort();

            let audit = reconciled_audit(&backend.store, *key).await;
            assert_eq!(audit.record.levels.locked(), orders.len() as u64, "{key}");
            assert_eq!(audit.holds.locked, orders.len() as u64, "{key}");
            for table in ["product_stock_logs", "stock_holds"] {
                let stored = orders_in(backend, table, *key).await;
                assert_eq!(stored, orders, "{key} in {table}");
            }
        }
    }
}

/// The orders in the rows of a record, sorted.
async fn orders_in(backend: &Backend, table: &str, key: StockKey) -> Vec<String> {
    let sql = format!(
        "SET wsrep_sync_wait = 1;
         SELECT order_id FROM {table} WHERE variant_id = {} AND order_id IS NOT NULL ORDER BY order_id",
        key.variant_id
    );
    let rows = backend.database().query(&sql).await.unwrap();
    rows.into_iter().flatten().flatten().collect()
}
