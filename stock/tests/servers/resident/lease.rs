//! The lease of the sync task is released when its instance ends, and orders do not depend on it.

use std::time::Duration;

use redlock::Redlock;
use serde_json::json;
use stock::internals::repository::StockRepository;
use testkit::{PATIENCE, RedisServer, eventually};

use crate::support::backends::{Backend, locks_on, sim_locks, sim_nodes};
use crate::support::failpoints;
use crate::support::own_process::own_process;
use crate::support::program::Service;
use crate::support::records::{self, lock};
use crate::support::resident::{ORDERS, open, open_lagging};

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

#[tokio::test(flavor = "multi_thread")]
async fn resident_orders_are_paid_while_lock_nodes_are_down_or_wait_out_their_restart_guard() {
    for (dead_nodes, restart_guard) in [(2, "off"), (0, "3600")] {
        let (nodes, redis) = tokio::join!(RedisServer::fleet(3), RedisServer::start());
        let (nodes, redis) = (nodes.unwrap(), redis.unwrap());
        let urls = Vec::from_iter(nodes.iter().map(RedisServer::url)).join(",");
        let service = Service::start(&[
            ("STOCK_REPOSITORY", "resident"),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &redis.port().to_string()),
            ("REDLOCK_NODES", &urls),
            ("REDLOCK_RESTART_GUARD", restart_guard),
        ])
        .await;
        for node in &nodes[..dead_nodes] {
            node.kill().await.unwrap();
        }
        let client = &service.client;
        client.make(1, 5).await;
        let lines = json!({"lines": [{"variant_id": 1, "quantity": 1}]});
        client.post("/v1/orders/7/lock", lines.clone()).await.ok();
        let paid = client.post("/v1/orders/7/reserve", lines).await.ok();
        assert_eq!(paid["records"][0]["reserved_stock"], 1);
        let readiness = client.until_readyz_contains("the quorum is 2").await;
        assert_eq!(readiness.ok()["status"], "degraded");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_resident_shops_on_the_same_lock_nodes_both_write_their_orders() {
    let nodes = sim_nodes();
    // The first shop keeps the lease while the second one sells.
    let mut open_shops = Vec::new();
    for _ in 0..2 {
        let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
        let resident = open(&backend, &redis, &locks_on(&nodes)).await;
        let key = records::make(resident.as_ref(), 10).await;
        resident.change(lock(key, 3)).await.unwrap();
        // Read only the database, so that no caller is waiting for the order.
        let stored = async || backend.store.read(key).await.unwrap().unwrap();
        eventually(async || stored().await.record.levels.locked() == 3).await;
        open_shops.push((resident, backend, redis));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_that_stands_in_asks_for_the_lease_again_after_it_repeats_an_order() {
    own_process!();
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let nodes = sim_nodes();
    let rival = locks_on(&nodes);
    let lease = rival.lock(LEASE).await.unwrap();
    let resident = open(&backend, &redis, &locks_on(&nodes)).await;
    let key = records::make(resident.as_ref(), 1_000_000).await;
    let sell = async || {
        resident.change(lock(key, 1)).await.unwrap();
        resident.wait_for_write_back(PATIENCE).await.unwrap();
    };
    sell().await;
    lease.release().await.unwrap();
    // The order stays in the stream after its commit, as if another instance had just written it.
    failpoints::plant_once("resident-before-removal");
    sell().await;
    eventually(async || {
        sell().await;
        let Ok(free) = rival.try_lock(LEASE).await else {
            return true;
        };
        free.release().await.unwrap();
        false
    })
    .await;
}

/// Redis accepts the instance, because its database has the owner's token, like an old backup that
/// was restored in place.
#[tokio::test(flavor = "multi_thread")]
async fn an_instance_on_the_wrong_database_does_not_stand_in() {
    let (right, wrong) = tokio::join!(Backend::sqlite(), Backend::sqlite());
    let redis = RedisServer::start().await.unwrap();
    let seller = open_lagging(&right, &redis).await;
    let key = records::make(&seller, 10).await;
    let (product, units) = (key.variant_id, records::quantity(10));
    wrong.store.create(product, key, units).await.unwrap();
    // A first start stores the database's place. Without that, the next one would replace the
    // token.
    let elsewhere = RedisServer::start().await.unwrap();
    let first = open_lagging(&wrong, &elsewhere).await;
    first.close(PATIENCE).await.unwrap();
    let read = "SELECT number FROM stock_facts WHERE name = 'redis_token'";
    let token = right.run_sql(read).await[0].unwrap();
    let copy = format!("UPDATE stock_facts SET number = {token} WHERE name = 'redis_token'");
    wrong.run_sql(&copy).await;
    let locks = sim_locks();
    let _lease = locks.lock(LEASE).await.unwrap();
    let stray = open(&wrong, &redis, &locks).await;

    seller.change(lock(key, 3)).await.unwrap();
    stray
        .wait_for_write_back(Duration::from_secs(2))
        .await
        .unwrap_err();
    seller.wait_for_write_back(PATIENCE).await.unwrap();
    let stored = records::reconciled_audit(&right.store, key).await.record;
    assert_eq!(stored.levels.locked(), 3);
}

/// Redis returns to a snapshot with an order that was written since, in an epoch that has ended.
#[tokio::test(flavor = "multi_thread")]
async fn an_instance_stands_in_for_a_logged_order_of_an_earlier_epoch() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let seller = open_lagging(&backend, &redis).await;
    let key = records::make(&seller, 10).await;
    seller.change(lock(key, 3)).await.unwrap();
    redis.command(&["COPY", ORDERS, "snapshot"]).await.unwrap();
    seller.release(&[key]).await.unwrap();
    seller.close(PATIENCE).await.unwrap();
    redis
        .command(&["RENAME", "snapshot", ORDERS])
        .await
        .unwrap();

    let locks = sim_locks();
    let _lease = locks.lock(LEASE).await.unwrap();
    let resident = open(&backend, &redis, &locks).await;
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let stored = records::reconciled_audit(&backend.store, key).await.record;
    assert_eq!(stored.levels.locked(), 3);
}
