//! Two instances with the resident repository share a Redis and a database. One of them is killed
//! or paused while it writes orders, and the other one continues. No order is lost or written
//! twice.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::json;
use stock::internals::repository::StockRepository;
use stock::{RequestId, StockKey};
use testkit::{PATIENCE, RedisServer, eventually};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::support::backends::{Backend, locks};
use crate::support::pausable::{Pausable, SHORT_SESSIONS, TTL};
use crate::support::service::Client;
use crate::support::{records, resident};

/// The rows are written and locked.
const WRITTEN: &str = "redlocked-before-commit";

/// The database has the orders, and the stream in Redis still has them too.
const COMMITTED: &str = "resident-before-removal";

/// How long after the end of the lease another instance takes over.
const GRACE: Duration = Duration::from_secs(4);

/// The number of concurrent requests to each instance.
const CLIENTS: usize = 8;

/// An instance, and buyers who lock single units until the sale ends.
struct Seller {
    instance: Pausable,
    is_over: CancellationToken,
    buyers: JoinSet<Vec<RequestId>>,
}

impl Seller {
    async fn start(backend: &Backend, redis: &[RedisServer], key: StockKey) -> Self {
        let port = redis[0].port().to_string();
        let settings = [
            ("STOCK_REPOSITORY", "resident"),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &port),
            SHORT_SESSIONS,
        ];
        let instance = Pausable::start(backend, redis, &settings).await;
        let is_over = CancellationToken::new();
        let buyers = (0..CLIENTS).map(|_| buy(instance.client.clone(), key, is_over.clone()));
        Self {
            buyers: buyers.collect(),
            instance,
            is_over,
        }
    }

    async fn pause_at(&self, moment: &str) {
        self.instance.server.pause_at(moment).unwrap();
        self.instance.server.paused(PATIENCE).await.unwrap();
    }

    /// Ends the sale and the instance, and returns the answered requests.
    async fn end(&mut self) -> Vec<RequestId> {
        self.is_over.cancel();
        let answered = std::mem::take(&mut self.buyers).join_all().await.concat();
        if !self.instance.server.has_ended() {
            assert!(self.instance.server.stop().await.unwrap().success());
        }
        answered
    }
}

/// Returns the answered requests when the sale is over, or the instance is dead.
async fn buy(client: Client, key: StockKey, is_over: CancellationToken) -> Vec<RequestId> {
    let path = format!("/v1/stocks/{}/0/lock", key.variant_id);
    let mut answered = Vec::new();
    while !is_over.is_cancelled() {
        let id = RequestId::generate();
        let body = json!({"request_id": id.as_str(), "quantity": 1});
        // The database ends the connections of a paused process, so some requests must be repeated.
        loop {
            // Leave the processors to the instances.
            tokio::time::sleep(Duration::from_millis(10)).await;
            match client.ask(Method::POST, &path).json(&body).send().await {
                Ok(response) if response.status() == 200 => break,
                Ok(response) => assert_eq!(response.status(), 503),
                Err(_) => return answered,
            }
        }
        answered.push(id);
    }
    answered
}

/// A database, a Redis that is also the lock node, a record, and two sellers. The first one writes
/// the orders.
struct Scene {
    backend: Backend,
    redis: Vec<RedisServer>,
    key: StockKey,
    first: Seller,
    second: Seller,
}

impl Scene {
    async fn new() -> Self {
        let (backend, redis) = tokio::join!(Backend::mariadb(), RedisServer::fleet(1));
        let redis = redis.unwrap();
        let key = records::make(backend.row_lock().as_ref(), 1_000_000).await;
        let first = Seller::start(&backend, &redis, key).await;
        let version = async || {
            backend
                .store
                .read(key)
                .await
                .unwrap()
                .unwrap()
                .record
                .version
        };
        eventually(async || version().await > 0).await;
        let second = Seller::start(&backend, &redis, key).await;
        // Both sell for a while before the first one is interrupted.
        let before = version().await;
        eventually(async || version().await > before + 100).await;
        Self {
            backend,
            redis,
            key,
            first,
            second,
        }
    }

    async fn written(&self) -> u64 {
        self.backend
            .store
            .read(self.key)
            .await
            .unwrap()
            .unwrap()
            .record
            .version
    }

    /// Waits until the other instance has written more orders, soon after the end of the old lease.
    async fn is_taken_over(&self) {
        let (since, before) = (Instant::now(), self.written().await);
        eventually(async || self.written().await > before).await;
        assert!(
            since.elapsed() < TTL + GRACE,
            "it took {:?}",
            since.elapsed()
        );
    }

    /// Checks that the database has all answered orders. A killed seller may have had `in_flight`
    /// more.
    async fn adds_up(mut self, in_flight: usize) {
        let mut answered = self.first.end().await;
        answered.extend(self.second.end().await);
        assert!(
            answered.len() > 100,
            "{} answers are not a sale",
            answered.len()
        );
        let resident = resident::open(&self.backend, &self.redis[0], &locks(&self.redis)).await;
        resident.wait_for_write_back(PATIENCE).await.unwrap();
        let audit = records::reconciled_audit(self.backend.store.as_ref(), self.key).await;
        let entries = usize::try_from(audit.log.entries).unwrap();
        assert_eq!(
            audit.record.levels.locked(),
            audit.log.entries,
            "one unit each"
        );
        let found = self.logged(&answered).await;
        assert_eq!(
            found.len(),
            answered.len(),
            "each answer is in the log once"
        );
        assert_eq!(
            found.into_iter().collect::<HashSet<_>>().len(),
            answered.len()
        );
        let more = entries
            .checked_sub(answered.len())
            .expect("no answer is lost");
        assert!(more <= in_flight, "{more} changes without an answer");
        assert_eq!(resident.get(self.key).await.unwrap(), audit.record);
        assert!(resident.reconcile(&[self.key]).await.unwrap()[0].agrees());
        assert!(resident.rejected_orders().await.unwrap().is_empty());
        resident.close(PATIENCE).await.unwrap();
    }

    async fn logged(&self, ids: &[RequestId]) -> Vec<RequestId> {
        let mut found = Vec::new();
        for some in ids.chunks(500) {
            let entries = self.backend.store.find_requests(some).await.unwrap();
            found.extend(entries.into_iter().map(|entry| entry.request_id));
        }
        found
    }
}

async fn killed_at(moment: &str) {
    let scene = Scene::new().await;
    scene.first.pause_at(moment).await;
    scene.first.instance.server.kill();
    scene.is_taken_over().await;
    scene.adds_up(CLIENTS).await;
}

async fn stopped_at(moment: &str) {
    let scene = Scene::new().await;
    scene.first.pause_at(moment).await;
    scene.is_taken_over().await;
    scene.first.instance.resume();
    // It notices that its lease is lost, and continues to sell.
    let before = scene.written().await;
    eventually(async || scene.written().await > before + 100).await;
    scene.adds_up(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn redis_to_database_sync_loses_no_order_if_killed_inside_its_transaction() {
    killed_at(WRITTEN).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn redis_to_database_sync_duplicates_no_order_if_killed_after_its_commit() {
    killed_at(COMMITTED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn redis_to_database_sync_loses_no_order_if_paused_inside_its_transaction() {
    stopped_at(WRITTEN).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn redis_to_database_sync_duplicates_no_order_if_paused_after_its_commit() {
    stopped_at(COMMITTED).await;
}
