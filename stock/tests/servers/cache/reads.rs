//! Reads through the cache: which level answers, and that no old version comes back.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use metrics_exporter_prometheus::PrometheusBuilder;
use stock::internals::cache::Warmed;
use stock::internals::repository::{Level, StockRepository};
use stock::{Change, Id, Operation, Request, RequestId};
use testkit::{PATIENCE, RedisServer, Reply, eventually};

use crate::support::backends::Backend;
use crate::support::cache::{Instance, hash, name, reads, settings, version_in};
use crate::support::own_process::own_process;
use crate::support::records::{fresh_key, make, quantity};

#[tokio::test(flavor = "multi_thread")]
async fn a_read_reports_whether_the_process_redis_or_the_database_served_it() {
    own_process!();
    let figures = PrometheusBuilder::new().install_recorder().unwrap();
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let key = make(backend.row_lock().as_ref(), 10).await;
    let (first, second) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let before = ["local", "redis", "database"].map(|level| reads(&figures, level));
    assert_eq!(first.read(key).await.level, Level::Database);
    assert_eq!(first.read(key).await.level, Level::Local);
    eventually(|| async { version_in(&redis, key).await == Some(0) }).await;
    assert_eq!(second.read(key).await.level, Level::Redis);
    assert_eq!(second.read(key).await.level, Level::Local);
    let after = ["local", "redis", "database"].map(|level| reads(&figures, level));
    assert_eq!(
        std::array::from_fn(|level| after[level] - before[level]),
        [2, 1, 1]
    );

    let record = first.lock(key).await;
    eventually(|| async { version_in(&redis, key).await == Some(1) }).await;
    let expected = [
        ("id", record.id.to_string()),
        ("product_id", "1".into()),
        ("stock", "10".into()),
        ("available_stock", "9".into()),
        ("locked_stock", "1".into()),
        ("reserved_stock", "0".into()),
        ("version", "1".into()),
    ];
    assert_eq!(
        hash(&redis, &name(&redis, key).await).await,
        expected.map(|(field, value)| (field.to_owned(), value))
    );
    let Reply::Int(ttl) = redis
        .command(&["PTTL", &name(&redis, key).await])
        .await
        .unwrap()
    else {
        panic!("no time to live")
    };
    assert!((200_000..=300_000).contains(&ttl), "{ttl} ms");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_database_read_does_not_put_a_stale_record_into_the_cache() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let key = make(backend.row_lock().as_ref(), 10).await;
    let (slow, quick) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    slow.repository.close();
    let (reads, cached) = (slow.repository.reads(), slow.cached.clone());
    let reading = tokio::spawn(async move { cached.read(key).await.unwrap() });
    eventually(|| async { slow.repository.reads() > reads }).await;

    // The slow instance has read version 0, and has not received it yet.
    quick.lock(key).await;
    eventually(|| async { version_in(&redis, key).await == Some(1) }).await;
    slow.repository.open();
    assert_eq!(
        reading.await.unwrap().record.version,
        0,
        "it began before the change"
    );

    // This message comes after all others of the instance.
    let other = slow.lock(make(&slow.cached, 1).await).await;
    eventually(|| async { version_in(&redis, other.key).await == Some(1) }).await;
    assert_eq!(version_in(&redis, key).await, Some(1));
    eventually(|| async { slow.read(key).await.record.version == 1 }).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_cache_misses_for_a_record_share_one_database_read() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let key = make(backend.row_lock().as_ref(), 10).await;
    let instance = Instance::connected(&backend, &redis).await;
    let before = instance.repository.reads();
    instance.repository.close();
    let mut readers = tokio::task::JoinSet::new();
    let started = Arc::new(AtomicU64::new(0));
    for _ in 0..50 {
        let (cached, started) = (instance.cached.clone(), started.clone());
        readers.spawn(async move {
            started.fetch_add(1, Ordering::SeqCst);
            cached.read(key).await.unwrap()
        });
    }
    eventually(|| async {
        started.load(Ordering::SeqCst) == 50 && instance.repository.reads() > before
    })
    .await;
    // When the reading caller is cancelled, another one reads instead.
    instance.repository.open();
    for read in readers.join_all().await {
        assert_eq!(read.record.version, 0);
    }
    assert_eq!(instance.repository.reads() - before, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_by_another_instance_updates_the_cache_without_a_database_read() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let (first, second) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let key = make(&first.cached, 10).await;
    for version in 1..=5 {
        first.read(key).await;
        assert_eq!(first.read(key).await.level, Level::Local);
        let reads = first.repository.reads();
        second.lock(key).await;
        eventually(|| async { first.read(key).await.record.version == version }).await;
        assert_eq!(first.repository.reads(), reads, "Redis had it");
    }
}

/// Messages go to all clients of a Redis, no matter which database they use.
#[tokio::test(flavor = "multi_thread")]
async fn another_environment_on_the_same_redis_does_not_empty_the_cache() {
    let redis = RedisServer::start().await.unwrap();
    let (production, staging) = tokio::join!(Backend::sqlite(), Backend::sqlite());
    let mut other = settings(&redis);
    other.redis.as_mut().unwrap().db = 1;
    let (first, writer, reader) = (
        Instance::new(&production, &settings(&redis)),
        Instance::new(&staging, &other),
        Instance::new(&staging, &other),
    );
    for instance in [&first, &writer, &reader] {
        assert!(instance.cached.connected(PATIENCE).await);
    }
    let key = make(&first.cached, 10).await;
    staging
        .store
        .create(Id::new(1).unwrap(), key, quantity(10))
        .await
        .unwrap();
    first.read(key).await;
    reader.read(key).await;
    writer.lock(key).await;
    eventually(|| async { reader.read(key).await.record.version == 1 }).await;
    assert_eq!(first.read(key).await.level, Level::Local);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replayed_response_does_not_put_its_old_record_into_the_cache() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let key = make(backend.row_lock().as_ref(), 10).await;
    let request =
        Request::one(Change::new(key, Operation::Lock, quantity(1))).id(RequestId::generate());
    backend.row_lock().apply(request.clone()).await.unwrap();
    backend
        .row_lock()
        .change(Change::new(key, Operation::Lock, quantity(1)))
        .await
        .unwrap();
    let instance = Instance::connected(&backend, &redis).await;
    let answer = instance.cached.apply(request).await.unwrap();
    assert!(
        answer.replayed && answer.records[0].version == 1,
        "{answer:?}"
    );
    assert_eq!(instance.read(key).await.record.version, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_cache_warm_up_records_are_read_from_the_local_cache() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let mut keys = Vec::new();
    for _ in 0..20 {
        keys.push(make(backend.row_lock().as_ref(), 10).await);
    }
    let (first, second) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let mut wanted = keys.clone();
    wanted.push(fresh_key());
    let reads = (first.repository.reads(), second.repository.reads());
    assert_eq!(
        first.cached.warm(&wanted).await.unwrap(),
        Warmed {
            redis: 0,
            database: 20,
            missing: 1
        }
    );
    for key in &keys {
        eventually(async || version_in(&redis, *key).await == Some(0)).await;
    }
    assert_eq!(
        second.cached.warm(&wanted).await.unwrap(),
        Warmed {
            redis: 20,
            database: 0,
            missing: 1
        }
    );
    for key in keys {
        assert_eq!(first.read(key).await.level, Level::Local);
        assert_eq!(second.read(key).await.level, Level::Local);
    }
    assert_eq!((first.repository.reads(), second.repository.reads()), reads);
}
