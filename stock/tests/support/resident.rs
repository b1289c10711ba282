//! Resident repositories, and their keys in Redis.

use std::sync::Arc;
use std::time::Duration;

use redlock::Redlock;
use stock::internals::repository::Resident;
use stock::internals::repository::ResidentConfig;
use stock::{RepositoryKind, StockKey};
use testkit::{RedisServer, Reply, eventually};

use crate::support::backends::{Backend, sim_locks};
use crate::support::failpoints;
use crate::support::service::Running;

/// The stream of orders that the database does not have yet.
pub(crate) const ORDERS: &str = "product_stock:resident:orders";

pub(crate) async fn open(backend: &Backend, redis: &RedisServer, locks: &Redlock) -> Arc<Resident> {
    let config = ResidentConfig::new(redis.url());
    Arc::new(
        Resident::open(backend.leased.clone(), locks.clone(), config)
            .await
            .unwrap(),
    )
}

/// A repository that writes orders only when a caller waits for them.
pub(crate) async fn open_lagging(backend: &Backend, redis: &RedisServer) -> Resident {
    let config = ResidentConfig {
        lag: Duration::MAX,
        ..ResidentConfig::new(redis.url())
    };
    Resident::open(backend.leased.clone(), sim_locks(), config)
        .await
        .unwrap()
}

/// A service that writes orders only when a request needs them.
pub(crate) async fn serve_lagging(redis: &RedisServer) -> Running {
    Running::with(|settings| {
        settings.repository = RepositoryKind::Resident;
        settings.redis_host = Some("127.0.0.1".to_owned().into());
        settings.redis_port = redis.port();
        settings.resident_lag = Duration::from_hours(1);
    })
    .await
}

pub(crate) fn hash(key: StockKey) -> String {
    format!(
        "product_stock:resident:{}:{}",
        key.variant_id, key.warehouse_id
    )
}

/// Blocks the sync tasks while it lives.
pub(crate) struct SyncPause;

impl Drop for SyncPause {
    fn drop(&mut self) {
        failpoints::remove("resident-kept-out");
    }
}

/// Keeps the sync tasks of this process from writing, when they are idle.
pub(crate) async fn pause_sync(redis: &RedisServer) -> SyncPause {
    let is_idle = async || matches!(redis.command(&["XLEN", ORDERS]).await, Ok(Reply::Int(0)));
    eventually(is_idle).await;
    failpoints::plant("resident-kept-out");
    SyncPause
}
