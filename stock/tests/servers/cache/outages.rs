//! The cache with a Redis that is cut off, killed or restarted.

use std::time::Duration;

use stock::internals::cache::Settings;
use testkit::{Mode, PATIENCE, RedisServer, Restart, eventually};

use crate::support::backends::Backend;
use crate::support::cache::{Instance, hash, name, settings, version_in};
use crate::support::records::make;

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_reads_its_own_writes_after_redis_returns_with_older_data() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let instance = Instance::connected(&backend, &redis).await;
    let key = make(&instance.cached, 10).await;
    instance.read(key).await;
    eventually(|| async { version_in(&redis, key).await == Some(0) }).await;
    let old = hash(&redis, &name(&redis, key).await).await;
    instance.lock(key).await;
    eventually(|| async { version_in(&redis, key).await == Some(1) }).await;

    // Redis comes back with slightly older data, as after a failover to a replica.
    redis.restart(Restart::Empty).await.unwrap();
    let mut command = vec!["HSET".to_owned(), name(&redis, key).await];
    command.extend(old.into_iter().flat_map(|(field, value)| [field, value]));
    let command: Vec<_> = command.iter().map(String::as_str).collect();
    redis.command(&command).await.unwrap();
    instance.until_subscribed().await;
    assert_eq!(instance.read(key).await.record.version, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cache_uses_redis_again_after_redis_is_killed_and_restarted() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let (first, second) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let key = make(&first.cached, 10).await;
    first.read(key).await;
    redis.kill().await.unwrap();
    second.lock(key).await;
    assert_eq!(second.read(key).await.record.version, 1, "its own change");
    // No messages arrive. So local records are dropped, and new ones kept only for a moment.
    eventually(|| async { first.read(key).await.record.version == 1 }).await;

    redis.restart(Restart::Empty).await.unwrap();
    tokio::join!(first.until_subscribed(), second.until_subscribed());
    assert_eq!(first.read(key).await.record.version, 1);
    second.lock(key).await;
    let reads = first.repository.reads();
    eventually(|| async { first.read(key).await.record.version == 2 }).await;
    assert_eq!(first.repository.reads(), reads, "Redis had it");
}

/// An instance is cut off until the newer version of another instance has expired in Redis.
#[tokio::test(flavor = "multi_thread")]
async fn a_delayed_cache_write_does_not_restore_an_old_version_after_expiry() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let ttl = Duration::from_secs(2);
    let (late, proxy) = Instance::cut_off(&backend, &redis, ttl).await;
    let key = make(&late.cached, 10).await;
    let other = Instance::new(
        &backend,
        &Settings {
            ttl,
            ..settings(&redis)
        },
    );
    assert!(other.cached.connected(PATIENCE).await);
    other.lock(key).await;
    assert!(other.cached.flush(PATIENCE).await);
    eventually(|| async { version_in(&redis, key).await.is_none() }).await;
    proxy.set(Mode::Forward);
    assert!(late.cached.flush(PATIENCE).await);
    assert_eq!(other.read(key).await.record.version, 1);
}

/// The newer version keeps older writes of other instances out, so it must stay.
#[tokio::test(flavor = "multi_thread")]
async fn a_delayed_cache_write_keeps_a_newer_version_in_redis() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let (late, proxy) = Instance::cut_off(&backend, &redis, Duration::from_millis(1)).await;
    let key = make(&late.cached, 10).await;
    let other = Instance::connected(&backend, &redis).await;
    other.lock(key).await;
    assert!(other.cached.flush(PATIENCE).await);
    proxy.set(Mode::Forward);
    assert!(late.cached.flush(PATIENCE).await);
    assert_eq!(version_in(&redis, key).await, Some(1));
}
