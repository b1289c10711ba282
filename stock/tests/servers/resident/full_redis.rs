//! A Redis that has reached `maxmemory`.

use std::time::Duration;

use redlock::{Redlock, RestartGuard};
use serde_json::json;
use stock::StockKey;
use stock::internals::repository::ResidentConfig;
use stock::internals::repository::{Resident, StockRepository};
use testkit::{RedisServer, Reply, eventually};

use crate::support::backends::Backend;
use crate::support::records::{self, lock};
use crate::support::resident::{ORDERS, open_lagging, serve_lagging};
use crate::support::service::READY;

async fn limit(redis: &RedisServer, bytes: u64) {
    let set = ["CONFIG", "SET", "maxmemory", &bytes.to_string()];
    redis.command(&set).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_redis_degrades_readiness_and_its_queued_orders_are_still_written() {
    let redis = RedisServer::start().await.unwrap();
    let running = serve_lagging(&redis).await;
    let client = &running.client;
    client.make(1, 50).await;
    for _ in 0..20 {
        client.change(1, "lock", json!({"quantity": 1})).await.ok();
    }
    limit(&redis, 1).await;

    let readiness = client.until_readyz_contains("Redis is full").await.ok();
    assert_eq!(readiness["status"], "degraded");
    let is_drained = async || redis.command(&["XLEN", ORDERS]).await.unwrap() == Reply::Int(0);
    eventually(is_drained).await;
    let key = StockKey::new(1, 0).unwrap();
    let audit = records::reconciled_audit(running.instance.store(), key).await;
    assert_eq!(audit.record.levels.locked(), 20);

    // Only orders need memory.
    client
        .change(1, "reserve", json!({"quantity": 5}))
        .await
        .ok();
    assert_eq!(client.get("/v1/stocks/1/0").await.ok()["reserved_stock"], 5);
    let resident = running.instance.resident().unwrap();
    assert!(resident.reconcile(&[key]).await.unwrap()[0].agrees());
    assert_eq!(resident.release(&[key]).await.unwrap(), 1);

    limit(&redis, 0).await;
    client.until_readyz_contains(READY).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn queued_orders_are_written_even_if_the_full_redis_is_also_the_lock_node() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let locks = Redlock::builder()
        .nodes([redis.url()])
        .restart_guard(RestartGuard::Off);
    let config = ResidentConfig {
        lag: Duration::MAX,
        ..ResidentConfig::new(redis.url())
    };
    let resident = Resident::open(backend.leased.clone(), locks.build().unwrap(), config);
    let resident = resident.await.unwrap();
    let key = records::make(&resident, 10).await;
    resident.change(lock(key, 3)).await.unwrap();
    limit(&redis, 1).await;

    resident.change(lock(key, 1)).await.unwrap_err();
    let is_drained = async || redis.command(&["XLEN", ORDERS]).await.unwrap() == Reply::Int(0);
    eventually(is_drained).await;
    let audit = records::reconciled_audit(resident.store(), key).await;
    assert_eq!(audit.record.levels.locked(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redis_that_is_full_of_old_request_ids_takes_orders_again() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let key = records::make(&resident, 10).await;
    resident.change(lock(key, 1)).await.unwrap();
    let old_ids = "for n = 1, 50000 do redis.call('ZADD', KEYS[1], n, 'old-' .. n) end";
    let fill = ["EVAL", old_ids, "1", "product_stock:resident:requests"];
    redis.command(&fill).await.unwrap();
    let info = redis.command(&["INFO", "memory"]).await.unwrap();
    let mut lines = info.text().unwrap().lines();
    let used = lines.find_map(|line| line.strip_prefix("used_memory:"));
    limit(&redis, used.unwrap().parse::<u64>().unwrap() - 1_000_000).await;

    assert_eq!(
        resident.change(lock(key, 1)).await.unwrap().levels.locked(),
        2
    );
}
