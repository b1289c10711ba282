//! The mark, up to which Redis has every change: when it moves, and when the cache starts over.

use std::time::Duration;

use serde_json::json;
use sqlx::{Connection as _, Executor as _, MySqlConnection};
use stock::internals::cache;
use stock::internals::repository::StockRepository as _;
use stock::{Id, RecordName, StockKey};
use testkit::{PATIENCE, RedisServer, eventually};

use crate::support::backends::Backend;
use crate::support::cache::{
    Instance, MARK, generation, hash, mark, name, settings, until_mark_has, version_in,
};
use crate::support::cached_shop::{CachedShop, available};
use crate::support::changes::{add, after, changes};
use crate::support::followed::{Followed, write_changes};
use crate::support::records::{lock, make, quantity};

#[tokio::test(flavor = "multi_thread")]
async fn the_cache_gets_a_change_that_commits_after_the_mark_has_passed_its_number() {
    let redis = RedisServer::start().await.unwrap();
    let shop = Followed::open(Backend::mariadb().await).await;
    let reader = Instance::connected(&shop.backend, &redis).await;
    let key = StockKey::new(1, 0).unwrap();
    let late = shop.uncommitted_changes(1).await;
    shop.add(2).await;
    eventually(async || mark(&redis).await.starts_with("4,3-3,")).await;
    assert_eq!(reader.read(key).await.record.version, 0);
    late.commit().await.unwrap();
    eventually(async || reader.read(key).await.record.version == 1).await;
    assert_eq!(generation(&redis).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cache_starts_over_if_its_mark_is_missing_pruned_or_far_behind() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let (key, silent) = (StockKey::new(1, 0).unwrap(), backend.row_lock());
    silent
        .create(Id::new(1).unwrap(), key, quantity(10))
        .await
        .unwrap();
    let reader = Instance::connected(&backend, &redis).await;
    let follows_to = async |version: u64, in_generation: u64| {
        until_mark_has(&redis, version + 1).await;
        assert_eq!(generation(&redis).await, in_generation);
        eventually(async || reader.read(key).await.record.version == version).await;
    };
    follows_to(0, 1).await;

    redis.command(&["DEL", MARK]).await.unwrap();
    follows_to(0, 2).await;

    // The change and the removal of its entry become visible together.
    let pruned = "BEGIN; UPDATE product_stocks SET version = 1, pruned_version = 1;
        DELETE FROM product_stock_logs; UPDATE sqlite_sequence SET seq = 2
        WHERE name = 'product_stock_logs'; COMMIT";
    backend.run_sql(pruned).await;
    follows_to(1, 3).await;

    for (changes, version, in_generation) in [(20_000, 20_001, 3), (20_001, 40_002, 4)] {
        let mut transaction = backend.store.begin().await.unwrap();
        write_changes(&mut transaction, changes).await;
        transaction.commit().await.unwrap();
        follows_to(version, in_generation).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_writes_only_the_records_that_redis_lacks_or_has_in_an_older_version() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let silent = backend.row_lock();
    let mut keys = Vec::new();
    for _ in 0..4 {
        keys.push(make(&*silent, 10).await);
    }
    let _follower = Instance::connected(&backend, &redis).await;
    let [current, older, foreign, _missing] = keys[..] else {
        unreachable!()
    };
    let current = name(&redis, current).await;
    for command in [
        &["HSET", &current, "version", "1"][..],
        &["HSET", &name(&redis, older).await, "version", "0"],
        &["SET", &name(&redis, foreign).await, "no hash"],
    ] {
        redis.command(command).await.unwrap();
    }
    for key in &keys {
        silent.change(lock(*key, 1)).await.unwrap();
    }
    until_mark_has(&redis, 8).await;
    for key in keys {
        assert_eq!(version_in(&redis, key).await, Some(1));
    }
    assert_eq!(hash(&redis, &current).await.len(), 1, "it was written");
}

/// Otherwise a later step would start a new generation, and drop the records that were warmed.
#[tokio::test(flavor = "multi_thread")]
async fn a_first_step_that_is_overtaken_is_repeated_before_the_cache_uses_redis() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::mariadb());
    let redis = redis.unwrap();
    let mut blocker = MySqlConnection::connect(&backend.url).await.unwrap();
    blocker
        .execute("LOCK TABLES stock_feed WRITE")
        .await
        .unwrap();
    let instance = Instance::new(&backend, &settings(&redis));
    let waiting = "SELECT 1 FROM information_schema.PROCESSLIST
        WHERE DB = DATABASE() AND STATE = 'Waiting for table metadata lock'";
    eventually(async || !backend.run_sql(waiting).await.is_empty()).await;
    let address = settings(&redis).redis.unwrap();
    cache::clear(&address).await.unwrap();
    blocker.close().await.unwrap();
    assert!(instance.cached.connected(PATIENCE).await);
    assert_eq!(mark(&redis).await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_was_read_before_a_clear_is_not_cached_after_it() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let silent = backend.row_lock();
    let (key, other) = (make(&*silent, 10).await, make(&*silent, 10).await);
    let slow = Instance::connected(&backend, &redis).await;
    slow.repository.close();
    let cached = slow.cached.clone();
    let reading = tokio::spawn(async move { cached.get(key).await });
    eventually(async || slow.repository.reads() > 0).await;

    silent.change(lock(key, 1)).await.unwrap();
    until_mark_has(&redis, 3).await;
    assert_eq!(version_in(&redis, key).await, Some(1));
    cache::clear(&settings(&redis).redis.unwrap())
        .await
        .unwrap();
    // This write shows that the instance knows the new generation.
    slow.lock(other).await;
    eventually(async || version_in(&redis, other).await == Some(1)).await;
    slow.repository.open();
    assert_eq!(reading.await.unwrap().unwrap().version, 0);
    assert!(slow.cached.flush(PATIENCE).await);
    assert_eq!(version_in(&redis, key).await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mark_from_another_log_clears_the_cache_and_invalidates_no_cursor() {
    let shop = CachedShop::on_mariadb().await;
    let (first, second) = (shop.serve().await, shop.serve().await);
    first.client.make(1, 5).await;
    let cursor = after(&first.client.get("/v1/changes").await.ok());
    for foreign in ["1000,0-1", "1,0-1"] {
        shop.until_mark_is_current(&first).await;
        let generation = shop.generation().await;
        shop.redis.command(&["SET", MARK, foreign]).await.unwrap();
        eventually(async || shop.generation().await > generation).await;
    }
    add(&first.client, 1).await;
    shop.caches(&second, 6).await;
    assert_eq!(changes(&second.client.get(&cursor).await.ok()), [(1, 1)]);
}

/// A replica that lags finds a mark beyond its log.
#[tokio::test(flavor = "multi_thread")]
async fn an_instance_on_a_read_only_database_leaves_a_newer_mark_alone_and_does_without_redis() {
    let (redis, replica) = tokio::join!(RedisServer::start(), Backend::own_server());
    let redis = redis.unwrap();
    let reader = Instance::connected(&replica, &redis).await;
    replica.run_sql("SET GLOBAL read_only = ON").await;
    redis.command(&["SET", MARK, "1000,0-1"]).await.unwrap();
    eventually(async || !reader.cached.connected(Duration::ZERO).await).await;
    assert_eq!(
        (mark(&redis).await, generation(&redis).await),
        ("1000,0-1".to_owned(), 1)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_served_backup_ends_old_cursors_and_shows_its_own_stock() {
    let shop = CachedShop::on_sqlite().await;
    let service = shop.serve().await;
    service.client.make(1, 10).await;
    service.client.make(2, 10).await;
    let before_backup = after(&service.client.get("/v1/changes").await.ok());
    shop.run(&["backup", "monday.db"], &[]).await;
    let sale = json!({"quantity": 10});
    service.client.change(1, "lock", sale).await.ok();
    shop.caches(&service, 0).await;
    let cursor = after(&service.client.get("/v1/changes").await.ok());
    service.kill();
    // The instance has died before its next step.
    let mark = before_backup.rsplit('=').next().unwrap();
    shop.redis.command(&["SET", MARK, mark]).await.unwrap();

    let file = |name| shop.folder.path().join(name);
    std::fs::copy(file("monday.db"), file("stock.db")).unwrap();
    std::fs::remove_file(file("stock.db-wal")).unwrap();
    let service = shop.serve().await;
    assert_eq!(available(&service).await, 10);
    for _ in 0..3 {
        service
            .client
            .get(&cursor)
            .await
            .is_problem(410, "changes_pruned");
        add(&service.client, 2).await;
    }
    let list = service.client.get(&before_backup).await.ok();
    assert_eq!(changes(&list), [(2, 1), (2, 2), (2, 3)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_that_cannot_follow_the_log_says_so_and_reads_the_database() {
    let shop = CachedShop::on_mariadb().await;
    let service = shop.serve().await;
    service.client.make(1, 5).await;
    shop.caches(&service, 5).await;
    let damage = "REPLACE INTO stock_feed (name, numbers) VALUES ('pruned', 'x')";
    shop.database.as_ref().unwrap().query(damage).await.unwrap();
    shop.library()
        .await
        .add(RecordName::variant(1), 1)
        .await
        .unwrap();
    shop.shows(&service, 6).await;
    eventually(async || service.log().contains("cannot follow the log")).await;
}
