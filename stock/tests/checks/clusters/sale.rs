//! Two instances sell orders of two articles, and a consumer follows their changes.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use stock::StockKey;
use testkit::{RedisServer, SqlServer, eventually_within};

use crate::support::backends::open;
use crate::support::buyers::{Buyer, Buyers, Wish};
use crate::support::cluster::{self, ELECTION};
use crate::support::consumer::{Consumer, Reading};
use crate::support::program::Service;
use crate::support::records::reconciled_audit;

const VARIANTS: [u64; 2] = [1, 2];
const BUYERS_OF_AN_INSTANCE: usize = 3;

/// Each sold order, with the version of the first article in its response.
type Sold = BTreeMap<String, u64>;

pub(super) struct Sale {
    instances: [Service; 2],
    /// The buyers of each instance.
    buyers: [Buyers; 2],
    consumer: Consumer,
    _redis: RedisServer,
}

impl Sale {
    pub(super) async fn start(url: &str) -> Self {
        let redis = RedisServer::start().await.unwrap();
        let settings = [
            ("DATABASE_URL", url),
            ("REDLOCK_NODES", &redis.url()),
            ("REDLOCK_RESTART_GUARD", "off"),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &redis.port().to_string()),
        ];
        let instances = [
            Service::start(&settings).await,
            Service::start(&settings).await,
        ];
        for variant in VARIANTS {
            instances[0].client.make(variant, 1_000_000).await;
        }
        let buyers = instances.each_ref().map(|instance| {
            let mut buyers = Buyers::default();
            for _ in 0..BUYERS_OF_AN_INSTANCE {
                buyers.add(Buyer::Patient, &instance.client, |_| Wish::Order(VARIANTS));
            }
            buyers
        });
        Self {
            consumer: Consumer::start(vec![instances[1].url().to_owned()], Reading::Polls),
            instances,
            buyers,
            _redis: redis,
        }
    }

    /// Waits for more orders than can have been in flight.
    pub(super) async fn until_both_instances_sell(&self) {
        let orders = BUYERS_OF_AN_INSTANCE + 1;
        let buyers = self.buyers.iter();
        join_all(buyers.map(|it| it.until_served(orders, ELECTION))).await;
    }

    pub(super) async fn until_both_instances_log(&self, words: &str) {
        for instance in &self.instances {
            eventually_within(ELECTION, async || instance.log().contains(words)).await;
        }
    }

    /// Ends the sale. The levels, the log, the holds and the feed must have the confirmed orders,
    /// and nothing else.
    pub(super) async fn assert_agreement(self, writer: &SqlServer) {
        let tallies = join_all(self.buyers.map(Buyers::end)).await;
        let mut sold = Sold::new();
        for order in tallies.into_iter().flat_map(|tally| tally.successes) {
            let version = &order.response["records"][0]["version"];
            sold.insert(order.id, version.as_u64().unwrap());
        }
        let count = sold.len() as u64;
        let store = open(&cluster::url([writer])).await.unwrap();
        let changes = VARIANTS.len() * (sold.len() + 1);
        self.consumer.until_received(changes, ELECTION).await;
        let received = self.consumer.end().await;
        assert_eq!(received.broken_connections, 0);
        for variant in VARIANTS {
            let audit = reconciled_audit(&store, StockKey::new(variant, 0).unwrap()).await;
            assert_eq!(audit.record.levels.locked(), count);
            assert_eq!(audit.holds.locked, count);
            assert_eq!(received.versions(variant), Vec::from_iter(0..=count));
            for instance in &self.instances {
                let path = format!("/v1/stocks/{variant}/0");
                let read = async || instance.client.get(&path).await.body["version"] == count;
                eventually_within(ELECTION, read).await;
            }
        }
        assert_eq!(logged_orders(writer).await, sold);
        for instance in &self.instances {
            let log = instance.log();
            assert!(!log.contains("gone back in time"), "{log}");
        }
    }
}

async fn logged_orders(server: &SqlServer) -> Sold {
    let sql =
        "SELECT order_id, version FROM product_stock_logs WHERE variant_id = 1 AND version > 0";
    let rows = server.query("stock", sql).await.unwrap();
    let order = |row: &testkit::Row| {
        (
            row[0].clone().unwrap(),
            row[1].as_ref().unwrap().parse().unwrap(),
        )
    };
    rows.iter().map(order).collect()
}
