//! Other kinds of instances may cache a resident record. Their copies are never older than the
//! database.

use std::time::Duration;

use stock::RedisAddress;
use stock::internals::cache::{Cached, Settings};
use stock::internals::repository::ResidentConfig;
use stock::internals::repository::{Level, Resident, StockRepository};
use testkit::{PATIENCE, RedisServer, eventually};

use crate::support::backends::{Backend, sim_locks};
use crate::support::records::{self, lock};

#[tokio::test(flavor = "multi_thread")]
async fn a_cached_copy_of_a_resident_record_is_updated_after_each_database_write() {
    check(0).await;
}

/// Messages between instances use a channel for each database of Redis.
#[tokio::test(flavor = "multi_thread")]
async fn cached_copies_of_resident_records_are_updated_in_a_nonzero_redis_db() {
    check(1).await;
}

async fn check(db: u16) {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let place = RedisAddress {
        host: "127.0.0.1".into(),
        port: redis.port(),
        password: None,
        db,
        tls: false,
    };
    let settings = Settings {
        redis: Some(place.clone()),
        read_timeout: Duration::from_secs(2),
        ..Settings::default()
    };
    let cached = Cached::new(backend.row_lock(), &settings);
    assert!(cached.connected(PATIENCE).await);
    let resident = Resident::open(
        backend.leased.clone(),
        sim_locks(),
        ResidentConfig::new(place),
    )
    .await
    .unwrap();
    let key = records::make(&cached, 10).await;
    for round in 1..=3 {
        resident.change(lock(key, 1)).await.unwrap();
        resident.wait_for_write_back(PATIENCE).await.unwrap();
        // The message updates the copy, long before the copy would expire.
        eventually(async || cached.get(key).await.unwrap().version == round).await;
        let is_near = async || cached.read(key).await.unwrap().level == Level::Local;
        eventually(is_near).await;
        assert_eq!(cached.get(key).await.unwrap().levels.locked(), round);
    }
}
