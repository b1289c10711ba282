//! A lag of the database: which orders wait, and for how long.

use std::sync::Arc;
use std::time::Duration;

use redlock::{Redlock, SimNode};
use stock::internals::repository::ResidentConfig;
use stock::internals::repository::{Resident, StockRepository};
use stock::{PageSize, StockKey};
use testkit::{PATIENCE, RedisServer, eventually};

use crate::support::backends::{Backend, locks_on, sim_nodes};
use crate::support::records::{self, lock};

/// Longer than any test.
const LONG: Duration = Duration::from_hours(1);

/// A database and a Redis, for instances with a lag.
struct Place {
    backend: Backend,
    redis: RedisServer,
    nodes: Vec<SimNode>,
}

impl Place {
    async fn new() -> Self {
        Self {
            backend: Backend::sqlite().await,
            redis: RedisServer::start().await.unwrap(),
            nodes: sim_nodes(),
        }
    }

    async fn open(&self, lag: Duration, backlog: u64) -> Arc<Resident> {
        let config = ResidentConfig {
            lag,
            backlog,
            ..ResidentConfig::new(self.redis.url())
        };
        let locks: Redlock = locks_on(&self.nodes);
        Arc::new(
            Resident::open(self.backend.store.clone(), locks, config)
                .await
                .unwrap(),
        )
    }

    /// The number of changes in the database.
    async fn written(&self, key: StockKey) -> u64 {
        self.backend
            .store
            .read(key)
            .await
            .unwrap()
            .unwrap()
            .record
            .version
    }
}

/// Sells this many units, one after another.
async fn sell(resident: &Resident, key: StockKey, units: u64) {
    for _ in 0..units {
        resident.change(lock(key, 1)).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_a_long_lag_resident_orders_stay_in_redis_until_needed_or_closed() {
    let place = Place::new().await;
    let resident = place.open(LONG, 1_000).await;
    let key = records::make(resident.as_ref(), 1_000).await;
    // This takes much longer than writing an order.
    sell(&resident, key, 50).await;
    // A check does not need the orders in the database.
    resident.ping().await.unwrap();
    sell(&resident, key, 50).await;
    assert_eq!(place.written(key).await, 0);
    assert_eq!(resident.get(key).await.unwrap().levels.locked(), 100);
    resident.write_back(&[key]).await.unwrap();
    let logs = resident
        .store()
        .logs(key, None, PageSize::default())
        .await
        .unwrap();
    assert_eq!(logs.items[0].entry.version, 100);
    sell(&resident, key, 1).await;
    assert_eq!(place.written(key).await, 100);
    resident.close(PATIENCE).await.unwrap();
    assert_eq!(place.written(key).await, 101);
    assert!(resident.reconcile(&[key]).await.unwrap()[0].agrees());
}

/// No instance keeps the lease of the sync task while it is idle.
#[tokio::test(flavor = "multi_thread")]
async fn any_instance_can_write_queued_resident_orders_to_the_database_on_demand() {
    let place = Place::new().await;
    let (first, second) = (place.open(LONG, 1_000).await, place.open(LONG, 1_000).await);
    let key = records::make(first.as_ref(), 10).await;
    sell(&first, key, 1).await;
    first.wait_for_write_back(PATIENCE).await.unwrap();
    for units in 2..5 {
        sell(&second, key, 1).await;
        second.wait_for_write_back(PATIENCE).await.unwrap();
        assert_eq!(place.written(key).await, units);
    }
    assert_eq!(second.release(&[key]).await.unwrap(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn resident_orders_are_written_once_the_backlog_is_half_full() {
    let place = Place::new().await;
    let resident = place.open(LONG, 20).await;
    let key = records::make(resident.as_ref(), 100).await;
    sell(&resident, key, 9).await;
    assert_eq!(place.written(key).await, 0);
    sell(&resident, key, 1).await;
    eventually(async || place.written(key).await == 10).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resident_order_is_written_to_the_database_after_the_configured_lag() {
    let place = Place::new().await;
    let resident = place.open(Duration::from_millis(300), 1_000).await;
    let key = records::make(resident.as_ref(), 100).await;
    sell(&resident, key, 1).await;
    eventually(async || place.written(key).await == 1).await;
}
