//! Two processes with the resident repository share a Redis and a database. One of them is killed
//! or paused while it writes orders, and the other one continues. No order is lost or written
//! twice.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use stock::domain::operation::StockKey;
use stock::domain::request::RequestId;
use stock::internals::repository::StockRepository;
use testkit::{PATIENCE, RedisServer, eventually};

use crate::support::backends::Backend;
use crate::support::records;
use crate::support::seller::{self, Fate, Place, Seller};
use crate::support::worker::TTL;

/// The rows are written and locked.
const WRITTEN: &str = "redlocked-before-commit";

/// The database has the orders, and the stream in Redis still has them too.
const COMMITTED: &str = "resident-before-removal";

/// How long after the end of the lease another instance takes over.
const GRACE: Duration = Duration::from_secs(4);

/// A database, a Redis that is also the lock node, a record, and two sellers. The first one writes
/// the orders.
struct Scene {
    backend: Backend,
    _redis: RedisServer,
    place: Place,
    key: StockKey,
    first: Seller,
    second: Seller,
}

impl Scene {
    async fn new() -> Self {
        let (backend, redis) = (
            Backend::mariadb().await,
            RedisServer::start().await.unwrap(),
        );
        let place = Place {
            database: backend.url.clone(),
            redis: redis.url(),
        };
        let key = records::make(backend.row_lock().as_ref(), 1_000_000).await;
        let first = Seller::start(&place).await;
        first.sell(key).await;
        let written = async || {
            backend
                .store
                .read(key)
                .await
                .unwrap()
                .unwrap()
                .record
                .version
                > 0
        };
        eventually(written).await;
        let second = Seller::start(&place).await;
        second.sell(key).await;
        Self {
            backend,
            _redis: redis,
            place,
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
        let resident = self.place.open().await;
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
    scene.first.interrupt_at(moment, Fate::Killed).await;
    scene.is_taken_over().await;
    scene.adds_up(seller::CLIENTS).await;
}

async fn stopped_at(moment: &str) {
    let scene = Scene::new().await;
    scene.first.interrupt_at(moment, Fate::Stopped).await;
    scene.is_taken_over().await;
    scene.first.resume();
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
