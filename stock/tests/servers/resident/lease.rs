//! The lease of the sync task is released when its instance ends.

use redlock::Redlock;
use stock::repository::StockRepository;
use testkit::{PATIENCE, RedisServer};

use crate::support::backends::{Backend, locks_on, sim_nodes};
use crate::support::records::{self, lock};
use crate::support::resident::open;

const LEASE: &str = "lock:product_stock:resident:sync";

pub(crate) async fn is_free(locks: &Redlock) -> bool {
    locks.try_lock(LEASE).await.is_ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn closing_the_resident_repository_releases_the_lease_of_its_sync_task() {
    let (backend, redis, nodes) = (
        Backend::sqlite().await,
        RedisServer::start().await.unwrap(),
        sim_nodes(),
    );
    let resident = open(&backend, &redis, &locks_on(&nodes)).await;
    let key = records::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 1)).await.unwrap();
    resident.close(PATIENCE).await.unwrap();
    assert!(is_free(&locks_on(&nodes)).await);
    resident.close(PATIENCE).await.unwrap();
}
