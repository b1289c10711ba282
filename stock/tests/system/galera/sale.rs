//! A short sale with a new instance on each node. All baskets share one article.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde_json::json;
use stock::operation::StockKey;
use stock::request::OrderId;
use tempfile::TempDir;
use testkit::RedisServer;

use crate::support::backends::Backend;
use crate::support::command::Program;
use crate::support::records::{explained, fresh_order, make_many};
use crate::support::service::Client;

const LENGTH: Duration = Duration::from_secs(8);
const BUYERS_OF_AN_INSTANCE: usize = 2;

/// More than a sale can sell.
const UNITS: u64 = 1_000_000;

/// How often a buyer sends a request whose outcome stays unknown.
const ATTEMPTS: usize = 20;

/// The records of a finished sale, and the baskets that got the status 200.
pub(super) struct Sale {
    keys: Vec<StockKey>,
    sold: Vec<Basket>,
}

/// An order of one unit of each of its records.
struct Basket {
    order: OrderId,
    keys: [StockKey; 2],
}

impl Sale {
    /// Creates records, and sells them through an instance for each of the URLs.
    pub(super) async fn run(backend: &Backend, urls: &[String], lock_node: &RedisServer) -> Self {
        let records = 1 + urls.len() * BUYERS_OF_AN_INSTANCE;
        let keys = make_many(backend.row_lock().as_ref(), records, UNITS).await;
        let folder = TempDir::new().unwrap();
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
            instances.push(Program::start(&folder, &settings).await);
        }
        let clients = instances.iter().map(|instance| &instance.client);
        let buyers = clients.flat_map(|client| [client; BUYERS_OF_AN_INSTANCE]);
        // Only one buyer changes the second record. So its write still succeeds after an abort.
        let purchases = buyers
            .zip(&keys[1..])
            .map(|(client, own)| buy(client, [keys[0], *own]));
        let baskets = join_all(purchases).await;
        let sold: Vec<_> = baskets.into_iter().flatten().collect();
        assert!(!sold.is_empty(), "every basket was rejected");
        Self { keys, sold }
    }

    /// Checks that the levels, the log and the holds have the sold baskets, and nothing else.
    pub(super) async fn assert_agreement(&self, backend: &Backend) {
        for key in &self.keys {
            let baskets = self.sold.iter().filter(|basket| basket.keys.contains(key));
            let mut orders: Vec<_> = baskets.map(|basket| basket.order.to_string()).collect();
            orders.sort();

            let audit = explained(&backend.store, *key).await;
            assert_eq!(audit.record.levels.locked(), orders.len() as u64, "{key}");
            assert_eq!(audit.holds.locked, orders.len() as u64, "{key}");
            for table in ["product_stock_logs", "stock_holds"] {
                let stored = orders_in(backend, table, *key).await;
                assert_eq!(stored, orders, "{key} in {table}");
            }
        }
    }
}

/// Sends one basket after another until the sale ends. Returns the sold ones.
async fn buy(client: &Client, keys: [StockKey; 2]) -> Vec<Basket> {
    let end = Instant::now() + LENGTH;
    let mut sold = Vec::new();
    while Instant::now() < end {
        let order = fresh_order();
        let basket = Basket { order, keys };
        if basket.is_sold_by(client).await {
            sold.push(basket);
        }
    }
    sold
}

impl Basket {
    /// Sends the basket until its outcome is known.
    async fn is_sold_by(&self, client: &Client) -> bool {
        let order = self.order.as_str();
        let line = |key: &StockKey| {
            let variant = key.variant_id.get();
            json!({"variant_id": variant, "operation": "lock", "quantity": 1, "order_id": order})
        };
        let lines: Vec<_> = self.keys.iter().map(line).collect();
        let body = json!({"request_id": order, "operations": lines});
        let mut may_be_sold = false;
        for _ in 0..ATTEMPTS {
            let response = client.post("/v1/operations", body.clone()).await;
            if response.status == 200 {
                return true;
            }
            may_be_sold |= response.body["code"] == "outcome_unknown";
            if !may_be_sold {
                assert_eq!(response.status, 503, "{response:?}");
                return false;
            }
        }
        panic!("the outcome of {order} stays unknown");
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
