//! The cache without a Redis.

use std::time::Duration;

use stock::internals::cache::{Cached, Settings};
use stock::internals::instance::instance_of;
use stock::internals::repository::{Level, Read, StockRepository};
use stock::{Change, Operation, RecordName, StockKey};
use testkit::{PATIENCE, eventually};

use crate::support::backends::Backend;
use crate::support::cache::{Instance, Watched};
use crate::support::inventory::open;
use crate::support::orders::{Step, line_in};
use crate::support::records::{fresh_order, lock, make, make_in_warehouses, quantity};

#[tokio::test(flavor = "multi_thread")]
async fn without_redis_records_are_cached_briefly_in_the_process() {
    let backend = Backend::sqlite().await;
    let first = Instance::new(
        &backend,
        &Settings {
            ttl_without_redis: PATIENCE,
            ..Settings::default()
        },
    );
    let second = Instance::new(&backend, &Settings::default());
    let key = make(&first.cached, 10).await;
    second.read(key).await;
    first.lock(key).await;
    assert_eq!(
        first.read(key).await,
        Read {
            record: first.cached.get(key).await.unwrap(),
            level: Level::Local
        }
    );
    eventually(|| async { second.read(key).await.record.version == 1 }).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_created_record_is_found_while_an_older_read_is_under_way() {
    let backend = Backend::sqlite().await;
    let inventory = open(&backend).await;
    let (key, slow) = (StockKey::new(1, 0).unwrap(), Watched::new(&backend.store));
    slow.close();
    let cache = instance_of(&inventory).cache().unwrap().over(slow.clone());
    let older = tokio::spawn(async move { cache.get(key).await });
    eventually(async || slow.reads() == 1).await;

    let created = inventory.create(RecordName::variant(1), 5).await.unwrap();
    let (found, ()) =
        tokio::join!(biased; inventory.get(RecordName::variant(1)), async { slow.open() });
    assert_eq!(found.unwrap(), created);
    assert_eq!(older.await.unwrap().unwrap_err().code(), "not_found");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_order_updates_the_cache_with_the_records_that_it_read() {
    let backend = Backend::sqlite().await;
    let settings = Settings {
        ttl_without_redis: Duration::from_hours(1),
        ..Settings::default()
    };
    let cached = Cached::new(backend.row_lock(), &settings);
    let silent = backend.row_lock();
    for warehouses in [1, 2] {
        let keys = make_in_warehouses(&cached, [3, 3]).await;
        let key = keys[warehouses - 1];
        let line = line_in(&keys[..warehouses], 1).keep(quantity(2));
        if warehouses > 1 {
            cached.change(lock(keys[0], 1)).await.unwrap();
        }
        let version_after_refusal = async || {
            let order = Step::lock(std::slice::from_ref(&line)).of(&fresh_order());
            let error = cached.apply_order(order).await.unwrap_err();
            assert_eq!(error.code(), "insufficient_stock");
            let read = cached.read(key).await.unwrap();
            assert_eq!(read.level, Level::Local);
            read.record.version
        };
        silent.change(lock(key, 1)).await.unwrap();
        assert_eq!(version_after_refusal().await, 1);
        let pay = Change::new(key, Operation::Reserve, quantity(1));
        silent.change(pay).await.unwrap();
        assert_eq!(version_after_refusal().await, 2);
    }
}
