//! The cache is cleared, for example after a restore of the database.

use stock::Inventory;
use stock::internals::cache;
use stock::internals::instance::instance_of;
use testkit::{PATIENCE, RedisServer, Reply, eventually};

use crate::support::backends::Backend;
use crate::support::cache::{Instance, generation, settings, until_mark_has, version_in};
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
    // Restores the earlier state of the database. An older mark would count as pruned, and clear
    // the cache too early.
    until_mark_has(&redis, 3).await;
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

    let before = generation(&redis).await;
    let place = settings(&redis).redis.unwrap();
    let (cleared, removed) = cache::clear(&place).await.unwrap();
    assert!(
        cleared == before + 1 && removed >= 1,
        "{cleared}, {removed}"
    );
    for instance in [&first, &second] {
        eventually(|| async { instance.read(key).await.record.version == 0 }).await;
    }
    let later = Instance::connected(&backend, &redis).await;
    assert_eq!(later.lock(key).await.version, 1);
    for instance in [&first, &second] {
        eventually(|| async { instance.read(key).await.record.version == 1 }).await;
    }
    eventually(|| async { version_in(&redis, key).await == Some(1) }).await;
    assert_eq!(
        redis.keys(&format!("product_stock:g{before}:*")).await,
        Vec::<String>::new()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_process_clears_the_cache_only_if_no_other_one_is_using_it() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let builder = Inventory::builder(&backend.url).cache(settings(&redis).redis.unwrap());
    let job = builder.open().await.unwrap();
    assert!(instance_of(&job).cache().unwrap().connected(PATIENCE).await);
    let first = generation(&redis).await;
    drop(Instance::connected(&backend, &redis).await);
    assert_eq!(generation(&redis).await, first);

    job.close().await;
    let has_listeners = async || {
        let channels = redis.command(&["PUBSUB", "CHANNELS"]).await.unwrap();
        !matches!(channels, Reply::List(channels) if channels.is_empty())
    };
    eventually(async || !has_listeners().await).await;
    let _next = Instance::connected(&backend, &redis).await;
    assert!(generation(&redis).await > first);
}
