//! Repositories that need MariaDB, or Redis servers for locks, the cache or resident records.

use std::sync::Arc;

use ::redlock::Redlock;
use stock::internals::cache::Cached;
use stock::internals::repository::{Engine, StockRepository};
use testkit::RedisServer;

use super::residents::settled;
use crate::checks::repository::{Check, Subject};
use crate::support::backends::{Backend, leased, locks, migrated};
use crate::support::cache::settings;

pub(crate) async fn row_lock(check: Check) {
    let backend = Backend::mariadb().await;
    check(&Subject::new(&backend, [backend.row_lock()])).await;
}

pub(crate) async fn redlock(check: Check) {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(5), Backend::mariadb());
    let nodes = nodes.unwrap();
    check(&Subject::new(&backend, [backend.redlocked(&locks(&nodes))])).await;
}

/// During an update, both kinds of repositories share a database for a while.
pub(crate) async fn side_by_side(check: Check) {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(5), Backend::mariadb());
    let nodes = nodes.unwrap();
    check(&two_of_each_kind(&backend, [locks(&nodes), locks(&nodes)]).await).await;
}

pub(crate) async fn cached(check: Check) {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    check(&Subject::new(&backend, [behind_cache(&backend, &redis)])).await;
}

pub(crate) async fn cached_side_by_side(check: Check) {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::mariadb());
    let redis = redis.unwrap();
    let instances = [
        behind_cache(&backend, &redis),
        behind_cache(&backend, &redis),
    ];
    check(&Subject::new(&backend, instances)).await;
}

pub(crate) async fn resident_on_sqlite(check: Check) {
    settled(&Backend::sqlite().await, 3, check).await;
}

pub(crate) async fn resident_on_mariadb(check: Check) {
    settled(&Backend::mariadb().await, 3, check).await;
}

pub(crate) async fn resident_in_one_instance(check: Check) {
    settled(&Backend::mariadb().await, 1, check).await;
}

/// Two instances of each kind, each with its own connections and lock client.
pub(super) async fn two_of_each_kind(backend: &Backend, redlocks: [Redlock; 2]) -> Subject {
    let [first, second] = redlocks;
    let repositories = [
        backend.redlocked(&first),
        backend.row_lock(),
        Arc::new(Engine::group_commit(
            leased(&backend.url).await,
            Some(second),
        )),
        Arc::new(Engine::row_lock(migrated(&backend.url).await)),
    ];
    Subject::new(backend, repositories)
}

fn behind_cache(backend: &Backend, redis: &RedisServer) -> Arc<dyn StockRepository> {
    Arc::new(Cached::new(backend.row_lock(), &settings(redis)))
}
