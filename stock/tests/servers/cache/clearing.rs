//! The cache is cleared, for example after a restore of the database.

use stock::internals::cache::{self, Settings};
use testkit::{Mode, PATIENCE, RedisServer, eventually};

use crate::support::backends::Backend;
use crate::support::cache::{Instance, settings, version_in};
use crate::support::records::make;

#[tokio::test(flavor = "multi_thread")]
async fn clearing_the_cache_after_a_database_restore_drops_the_newer_versions() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let (first, second) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let key = make(&first.cached, 10).await;
    first.lock(key).await;
    first.lock(key).await;
    eventually(|| async { second.read(key).await.record.version == 2 }).await;

    for instance in [&first, &second] {
        assert!(instance.cached.flush(PATIENCE).await);
    }
    // Restores the earlier state of the database.
    let variant = key.variant_id;
    backend
        .run_sql(&format!(
            "DELETE FROM product_stock_logs WHERE variant_id = {variant}"
        ))
        .await;
    let before = "available_stock = 10, locked_stock = 0, version = 0";
    backend
        .run_sql(&format!(
            "UPDATE product_stocks SET {before} WHERE variant_id = {variant}"
        ))
        .await;
    assert_eq!(
        first.read(key).await.record.version,
        2,
        "no message has come"
    );

    let place = settings(&redis).redis.unwrap();
    let (generation, removed) = cache::clear(&place).await.unwrap();
    assert!(generation == 1 && removed >= 1, "{generation}, {removed}");
    for instance in [&first, &second] {
        eventually(|| async { instance.read(key).await.record.version == 0 }).await;
    }
    let later = Instance::connected(&backend, &redis).await;
    assert_eq!(later.lock(key).await.version, 1);
    for instance in [&first, &second] {
        eventually(|| async { instance.read(key).await.record.version == 1 }).await;
    }
    let name = format!("product_stock:g1:{}:0", key.variant_id);
    eventually(|| async { version_in(&redis, &name).await == Some(1) }).await;
    assert_eq!(
        redis.keys("product_stock:[0-9]*:0").await,
        Vec::<String>::new()
    );
}

/// The instance learns of the new generation only after its commit.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_just_after_the_cache_is_cleared_reaches_other_instances() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    cache::clear(&settings(&redis).redis.unwrap())
        .await
        .unwrap();
    let reader = Instance::connected(&backend, &redis).await;
    let key = make(&reader.cached, 10).await;
    assert!(reader.cached.flush(PATIENCE).await);
    let (writer, proxy) = Instance::cut_off(&backend, &redis, Settings::default().ttl).await;
    writer.lock(key).await;
    proxy.set(Mode::Forward);
    eventually(|| async { reader.read(key).await.record.version == 1 }).await;
}
