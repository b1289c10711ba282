//! Two instances sell orders of two articles, and a consumer follows their changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde_json::{Value, json};
use stock::operation::StockKey;
use testkit::{RedisServer, SqlServer, eventually};
use tokio::task::JoinHandle;

use crate::support::backends::open;
use crate::support::changes::{after, changes};
use crate::support::cluster::{self, ELECTION};
use crate::support::program::Service;
use crate::support::records::explained;
use crate::support::service::Client;

const VARIANTS: [u64; 2] = [1, 2];
const BUYERS_OF_AN_INSTANCE: usize = 3;

/// The pause of a buyer between two requests, which leaves the processors to the servers.
const PAUSE: Duration = Duration::from_millis(50);

/// Each sold order, with the version of the first article in its response.
type Sold = BTreeMap<String, u64>;

pub(super) struct Sale {
    instances: Vec<Instance>,
    is_over: Arc<AtomicBool>,
    buyers: Vec<JoinHandle<Sold>>,
    consumer: JoinHandle<Consumer>,
    _redis: RedisServer,
}

struct Instance {
    service: Service,
    sold: Arc<AtomicU64>,
}

impl Sale {
    pub(super) async fn start(url: &str) -> Self {
        let redis = RedisServer::start().await.unwrap();
        let is_over = Arc::new(AtomicBool::new(false));
        let instances = vec![
            Instance::start(url, &redis).await,
            Instance::start(url, &redis).await,
        ];
        for variant in VARIANTS {
            instances[0].client().make(variant, 1_000_000).await;
        }
        let mut buyers = Vec::new();
        for instance in &instances {
            for _ in 0..BUYERS_OF_AN_INSTANCE {
                let buyer = buy(
                    buyers.len(),
                    instance.client(),
                    instance.sold.clone(),
                    is_over.clone(),
                );
                buyers.push(tokio::spawn(buyer));
            }
        }
        Self {
            consumer: tokio::spawn(Consumer::follow(instances[1].client(), is_over.clone())),
            instances,
            is_over,
            buyers,
            _redis: redis,
        }
    }

    /// Waits for more orders than can have been in flight.
    pub(super) async fn until_both_instances_sell(&self) {
        let sell = async |instance: &Instance| {
            let goal = instance.sold.load(SeqCst) + BUYERS_OF_AN_INSTANCE as u64 + 1;
            eventually(ELECTION, async || {
                let has_failed = self.buyers.iter().any(JoinHandle::is_finished);
                assert!(!has_failed, "{}", instance.service.said());
                instance.sold.load(SeqCst) >= goal
            })
            .await;
        };
        join_all(self.instances.iter().map(sell)).await;
    }

    pub(super) async fn until_both_instances_log(&self, words: &str) {
        for instance in &self.instances {
            eventually(ELECTION, async || instance.service.said().contains(words)).await;
        }
    }

    /// Ends the sale. The levels, the log, the holds and the feed must have the confirmed orders, and nothing else.
    pub(super) async fn assert_agreement(self, writer: &SqlServer) {
        self.is_over.store(true, SeqCst);
        let mut sold = Sold::new();
        for buyer in self.buyers {
            sold.extend(buyer.await.unwrap());
        }
        let count = sold.len() as u64;
        let store = open(&cluster::url([writer])).await.unwrap();
        let mut consumer = self.consumer.await.unwrap();
        consumer.catch_up(VARIANTS.len() * (sold.len() + 1)).await;
        for variant in VARIANTS {
            let audit = explained(&store, StockKey::new(variant, 0).unwrap()).await;
            assert_eq!(audit.record.levels.locked(), count);
            assert_eq!(audit.holds.locked, count);
            assert_eq!(consumer.versions(variant), Vec::from_iter(0..=count));
            for instance in &self.instances {
                let path = format!("/v1/stocks/{variant}/0");
                let read = async || instance.client().get(&path).await.body["version"] == count;
                eventually(ELECTION, read).await;
            }
        }
        assert_eq!(logged_orders(writer).await, sold);
        for instance in &self.instances {
            let said = instance.service.said();
            assert!(!said.contains("gone back in time"), "{said}");
        }
    }
}

impl Instance {
    async fn start(url: &str, redis: &RedisServer) -> Self {
        let settings = [
            ("DATABASE_URL", url),
            ("REDLOCK_NODES", &redis.url()),
            ("REDLOCK_RESTART_GUARD", "off"),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &redis.port().to_string()),
        ];
        Self {
            service: Service::start(&settings).await,
            sold: Arc::default(),
        }
    }

    fn client(&self) -> Client {
        Client::new(self.service.url())
    }
}

async fn buy(
    buyer: usize,
    client: Client,
    count: Arc<AtomicU64>,
    is_over: Arc<AtomicBool>,
) -> Sold {
    let mut sold = Sold::new();
    while !is_over.load(SeqCst) {
        let order = format!("{buyer}-{}", sold.len());
        let response = lock_with_retries(&client, &order).await;
        sold.insert(order, response["records"][0]["version"].as_u64().unwrap());
        count.fetch_add(1, SeqCst);
    }
    sold
}

async fn lock_with_retries(client: &Client, order: &str) -> Value {
    let lines = VARIANTS.map(|variant| json!({"variant_id": variant, "quantity": 1}));
    let body = json!({"request_id": order, "lines": lines});
    let path = format!("/v1/orders/{order}/lock");
    let began = Instant::now();
    loop {
        tokio::time::sleep(PAUSE).await;
        let response = client.post(&path, body.clone()).await;
        if response.status != 503 || began.elapsed() > ELECTION {
            return response.ok();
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

/// A consumer of the change feed. It must never get 410.
struct Consumer {
    client: Client,
    path: String,
    changes: Vec<(u64, u64)>,
}

impl Consumer {
    async fn follow(client: Client, is_over: Arc<AtomicBool>) -> Self {
        let mut consumer = Self {
            client,
            path: "/v1/changes?after=0".to_owned(),
            changes: Vec::new(),
        };
        while !is_over.load(SeqCst) {
            consumer.read().await;
        }
        consumer
    }

    async fn catch_up(&mut self, count: usize) {
        let began = Instant::now();
        while self.changes.len() < count {
            assert!(
                began.elapsed() < ELECTION,
                "{} of {count}",
                self.changes.len()
            );
            self.read().await;
        }
    }

    async fn read(&mut self) {
        tokio::time::sleep(PAUSE).await;
        let response = self.client.get(&self.path).await;
        if response.status != 503 {
            let list = response.ok();
            self.changes.extend(changes(&list));
            self.path = after(&list);
        }
    }

    fn versions(&self, variant: u64) -> Vec<u64> {
        let changes = self.changes.iter().filter(|change| change.0 == variant);
        changes.map(|change| change.1).collect()
    }
}
