//! Epochs of a record are kept apart, and a record waits only for its own orders.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use stock::PageSize;
use stock::internals::repository::ResidentConfig;
use stock::internals::repository::{Resident, StockRepository};
use testkit::{Mode, PATIENCE, Proxy, RedisServer, Reply, Restart, eventually};
use tokio::sync::Notify;

use crate::support::backends::{Backend, locks_on, sim_locks, sim_nodes};
use crate::support::failpoints;
use crate::support::own_process::own_process;
use crate::support::records::{self, lock};
use crate::support::resident::{hash, open, open_lagging, pause_sync};

/// The load of a record was rolled back, and reaches Redis late. Nothing may be sold from it.
#[tokio::test(flavor = "multi_thread")]
async fn levels_left_in_redis_by_a_rolled_back_load_are_not_used_for_orders() {
    own_process!();
    let (backend, redis, nodes) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
        sim_nodes(),
    );
    let config = ResidentConfig {
        retry_timeout: Duration::from_millis(100),
        ..ResidentConfig::new(redis.url())
    };
    let hasty = Resident::open(backend.leased.clone(), locks_on(&nodes), config)
        .await
        .unwrap();
    let key = records::make(&hasty, 10).await;
    failpoints::plant("resident-loaded");
    hasty.change(lock(key, 1)).await.unwrap_err();
    failpoints::remove("resident-loaded");
    let late = fields(&redis, &hash(key)).await;

    let resident = open(&backend, &redis, &locks_on(&nodes)).await;
    resident.change(lock(key, 4)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let mut put = vec!["HSET".to_owned(), hash(key)];
    put.extend(late);
    redis.command(&["DEL", &hash(key)]).await.unwrap();
    redis
        .command(&put.iter().map(String::as_str).collect::<Vec<_>>())
        .await
        .unwrap();

    let after = resident.change(lock(key, 6)).await.unwrap();
    assert_eq!(after.levels.available(), 0, "it goes on from what was sold");
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .record
            .levels,
        after.levels
    );
}

/// Two instances get the first orders of a record at the same time. A second load would begin while
/// the first epoch still takes orders, and their units would be sold again.
#[tokio::test(flavor = "multi_thread")]
async fn a_record_just_loaded_into_redis_by_another_instance_is_not_loaded_again() {
    let (backend, redis, nodes) = (
        Backend::sqlite().await,
        RedisServer::start().await.unwrap(),
        sim_nodes(),
    );
    let proxy = Proxy::start(redis.addr()).await;
    let config = ResidentConfig::new(format!("redis://{}", proxy.addr()));
    let slow = Resident::open(backend.leased.clone(), locks_on(&nodes), config)
        .await
        .unwrap();
    let fast = open(&backend, &redis, &locks_on(&nodes)).await;
    let key = records::make(&slow, 10).await;
    let epoch = async || {
        backend
            .store
            .read(key)
            .await
            .unwrap()
            .unwrap()
            .resident_epoch
            .unwrap()
    };

    proxy.set(Mode::BlackHoleReplies);
    let overtake = async {
        let commands = async || redis.command(&["INFO", "commandstats"]).await.unwrap();
        eventually(async || commands().await.text().unwrap().contains("hmget")).await;
        fast.change(lock(key, 1)).await.unwrap();
        let first = epoch().await;
        proxy.set(Mode::Forward);
        first
    };
    let (after, first) = tokio::join!(slow.change(lock(key, 2)), overtake);
    assert_eq!(epoch().await, first);
    after.unwrap();
}

/// The sync task has read an order, and hangs. Redis loses the order, and sells its units to
/// another buyer. The lost order must not be written.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_redis_lost_is_not_written_after_its_record_is_reloaded() {
    own_process!();
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let (writer, seller) = (
        open(&backend, &redis, &sim_locks()).await,
        open(&backend, &redis, &sim_stopped()).await,
    );
    let key = records::make(writer.as_ref(), 10).await;
    let (hangs, resumes) = (Arc::new(Notify::new()), Arc::new(OnceLock::new()));
    let hang = {
        let (hangs, resumes) = (hangs.clone(), resumes.clone());
        move || {
            hangs.notify_one();
            tokio::task::block_in_place(|| resumes.wait());
        }
    };
    failpoints::always_at("resident-kept-out", hang);
    seller.change(lock(key, 6)).await.unwrap();
    tokio::time::timeout(PATIENCE, hangs.notified())
        .await
        .unwrap();
    let restarted = redis.restart(Restart::Empty).await;
    let sold = seller.change(lock(key, 10)).await;
    // Before anything can fail, because a runtime cannot end while a thread hangs.
    resumes.set(()).unwrap();
    restarted.unwrap();

    writer.wait_for_write_back(PATIENCE).await.unwrap();
    assert_eq!(writer.rejected_orders().await.unwrap(), []);
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .record
            .levels,
        sold.unwrap().levels
    );
}

/// A load that was rolled back has replaced the hash, and with it the count of pending units.
#[tokio::test(flavor = "multi_thread")]
async fn releasing_a_resident_record_writes_orders_missing_from_its_pending_count() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let key = records::make(&resident, 10).await;
    resident.change(lock(key, 6)).await.unwrap();
    redis
        .command(&["HSET", &hash(key), "epoch", "1", "pending", "0"])
        .await
        .unwrap();
    assert_eq!(resident.release(&[key]).await.unwrap(), 1);
    assert_eq!(
        backend
            .store
            .read(key)
            .await
            .unwrap()
            .unwrap()
            .record
            .levels
            .locked(),
        6
    );
}

/// A load ends with a conflict, as if another instance had loaded the record first.
#[tokio::test(flavor = "multi_thread")]
async fn a_resident_read_succeeds_after_its_load_into_redis_meets_a_conflict() {
    own_process!();
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open(&backend, &redis, &sim_locks()).await;
    let key = records::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 6)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    redis.command(&["DEL", &hash(key)]).await.unwrap();
    failpoints::plant_once("resident-loaded");
    assert_eq!(resident.get(key).await.unwrap().levels.locked(), 6);
}

/// Many orders of one record wait to be written. A new record need not wait for them.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_resident_record_does_not_wait_for_the_queued_orders_of_others() {
    own_process!();
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open(&backend, &redis, &sim_locks()).await;
    let (busy, cold) = (
        records::make(resident.as_ref(), 10).await,
        records::make(resident.as_ref(), 10).await,
    );
    let kept_out = pause_sync(&redis).await;
    resident.change(lock(busy, 1)).await.unwrap();
    // The order of the busy record is not written before these calls have ended.
    tokio::time::timeout(PATIENCE, resident.change(lock(cold, 1)))
        .await
        .unwrap()
        .unwrap();
    tokio::time::timeout(PATIENCE, resident.write_back(&[records::fresh_key()]))
        .await
        .unwrap()
        .unwrap();
    drop(kept_out);
    resident.wait_for_write_back(PATIENCE).await.unwrap();
}

/// An instance that has never sold a record, and writes no orders, must wait for those of another
/// instance.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_write_back_logs_and_holds_show_other_instances_resident_orders() {
    let (backend, redis, nodes) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
        sim_nodes(),
    );
    let seller = open(&backend, &redis, &locks_on(&nodes)).await;
    let asker = open(&backend, &redis, &sim_stopped()).await;
    let (key, order) = (
        records::make(seller.as_ref(), 100).await,
        records::fresh_order(),
    );
    for number in 1..=20 {
        seller
            .change(lock(key, 1).order(order.clone()))
            .await
            .unwrap();
        asker.write_back(&[key]).await.unwrap();
        let newest = asker
            .store()
            .logs(key, None, PageSize::clamped(1))
            .await
            .unwrap()
            .items
            .remove(0);
        assert_eq!(newest.entry.version, number);
        let hold = asker
            .store()
            .order_holds(&order, None, None, PageSize::default())
            .await
            .unwrap()
            .items
            .remove(0);
        assert_eq!(hold.held.locked, number);
    }
    let asker: Arc<dyn StockRepository> = asker;
    assert_eq!(
        asker.get(key).await.unwrap(),
        seller.get(key).await.unwrap()
    );
}

/// A lock manager whose nodes are stopped.
fn sim_stopped() -> redlock::Redlock {
    let nodes = sim_nodes();
    nodes.iter().for_each(redlock::SimNode::stop);
    locks_on(&nodes)
}

async fn fields(redis: &RedisServer, key: &str) -> Vec<String> {
    match redis.command(&["HGETALL", key]).await.unwrap() {
        Reply::List(items) => items
            .iter()
            .filter_map(|item| item.text().map(str::to_owned))
            .collect(),
        other => panic!("{other:?}"),
    }
}
