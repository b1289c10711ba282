//! The lease of the sync task is released as soon as its instance cannot use it.

use std::time::Duration;

use redlock::Redlock;
use stock::repository::StockRepository;
use testkit::{RedisServer, eventually};

use super::{SOON, lock, open, suite};
use crate::backends::{Backend, locks_on, sim_nodes};

const LEASE: &str = "lock:product_stock:resident:sync";

async fn is_free(locks: &Redlock) -> bool {
    locks.try_lock(LEASE).await.is_ok()
}

/// A lease lasts ten seconds and is renewed. Other instances do not have to wait for its end.
#[tokio::test(flavor = "multi_thread")]
async fn a_sync_task_that_fails_releases_its_lease() {
    let (backend, redis, nodes) = (
        Backend::sqlite().await,
        RedisServer::start().await.unwrap(),
        sim_nodes(),
    );
    let resident = open(&backend, &redis, &locks_on(&nodes)).await;
    let key = suite::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 1)).await.unwrap();
    resident.settle(SOON).await.unwrap();
    assert!(
        !is_free(&locks_on(&nodes)).await,
        "it keeps the lease while all is well"
    );
    fail::cfg("resident-before-removal", "return").unwrap();
    resident.change(lock(key, 1)).await.unwrap();
    let others = locks_on(&nodes);
    eventually(Duration::from_secs(3), async || is_free(&others).await).await;
    fail::remove("resident-before-removal");
    resident.settle(SOON).await.unwrap();
    assert_eq!(
        suite::explained(backend.store.as_ref(), key)
            .await
            .record
            .version,
        2
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sync_task_that_is_stopped_has_released_its_lease() {
    let (backend, redis, nodes) = (
        Backend::sqlite().await,
        RedisServer::start().await.unwrap(),
        sim_nodes(),
    );
    let resident = open(&backend, &redis, &locks_on(&nodes)).await;
    let key = suite::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 1)).await.unwrap();
    resident.close(SOON).await.unwrap();
    assert!(is_free(&locks_on(&nodes)).await);
    resident.close(SOON).await.unwrap();
}
