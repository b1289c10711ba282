//! Releases that are slow, large or cut off, and the marks that keep buyers out meanwhile.

use std::cell::Cell;
use std::time::Duration;

use stock::internals::repository::{Resident, StockRepository};
use stock::{Change, Operation, OrderId, Request, StockKey};
use testkit::{Mode, PATIENCE, RedisServer, Reply, eventually};

use crate::support::backends::{Backend, leased, sim_locks};
use crate::support::records::{fresh_order, lock, make, make_many, quantity, reconciled_audit};
use crate::support::resident::{hash, open, open_lagging, pause_sync};

fn stock_take(keys: &[StockKey]) -> Request {
    let reset = |key: &StockKey| Change::new(*key, Operation::Reset, quantity(5_000));
    Request::batch(keys.iter().map(reset).collect())
}

async fn assert_can_be_paid(resident: &Resident, key: StockKey, order: OrderId) {
    let pay = Change::new(key, Operation::Reserve, quantity(2)).order(order);
    assert_eq!(resident.change(pay).await.unwrap().levels.reserved(), 2);
}

/// The milliseconds that a mark has left. Negative without a mark.
async fn mark_left(redis: &RedisServer, key: StockKey) -> i64 {
    match redis.command(&["PTTL", &hash(key)]).await.unwrap() {
        Reply::Int(left) => left,
        reply => panic!("{reply:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_queued_order_can_be_paid_after_releasing_its_resident_record_timed_out() {
    let backend = Backend::sqlite().await;
    let redis = RedisServer::start().await.unwrap();
    let resident = open_lagging(&backend, &redis).await;
    let key = make(&resident, 10).await;
    let order = fresh_order();
    let kept_out = pause_sync(&redis).await;
    let placed = resident.change(lock(key, 2).order(order.clone())).await;
    placed.unwrap();
    let removed = resident.change(Change::remove(key, quantity(1))).await;
    assert_eq!(removed.unwrap_err().code(), "overloaded");

    let pending = redis.command(&["HGET", &hash(key), "pending"]).await;
    assert_eq!(pending.unwrap(), Reply::Text(b"2".to_vec()));
    assert_eq!(mark_left(&redis, key).await, -1, "the count stays");
    drop(kept_out);
    assert_can_be_paid(&resident, key, order).await;
}

/// If an instance dies during a release, its mark expires together with the count of pending units.
#[tokio::test(flavor = "multi_thread")]
async fn a_queued_order_can_be_paid_after_redis_lost_the_pending_count() {
    let backend = Backend::sqlite().await;
    let redis = RedisServer::start().await.unwrap();
    let resident = open_lagging(&backend, &redis).await;
    let key = make(&resident, 10).await;
    let order = fresh_order();
    let placed = resident.change(lock(key, 2).order(order.clone())).await;
    placed.unwrap();
    redis.command(&["DEL", &hash(key)]).await.unwrap();
    assert_can_be_paid(&resident, key, order).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changing_a_non_resident_record_does_not_wait_for_orders_queued_in_redis() {
    let backend = Backend::sqlite().await;
    let redis = RedisServer::start().await.unwrap();
    let resident = open_lagging(&backend, &redis).await;
    let keys = make_many(&resident, 2, 10).await;
    resident.change(lock(keys[0], 2)).await.unwrap();
    let delivery = Change::new(keys[1], Operation::Add, quantity(1));
    resident.change(delivery).await.unwrap();
    assert_eq!(
        reconciled_audit(&backend.store, keys[0]).await.log.entries,
        0
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stock_take_keeps_all_its_records_blocked_in_redis_until_it_ends() {
    let backend = Backend::sqlite().await;
    let redis = RedisServer::start().await.unwrap();
    let resident = open_lagging(&backend, &redis).await;
    let mut keys = make_many(&resident, 3, 10).await;
    keys.sort_unstable();
    let kept_out = pause_sync(&redis).await;
    for key in &keys[..2] {
        resident.change(lock(*key, 1)).await.unwrap();
    }
    let watch = async {
        // The last record is not resident, and no buyer may make it so.
        for key in &keys {
            eventually(async || mark_left(&redis, *key).await > 0).await;
        }
        let before = Cell::new(mark_left(&redis, keys[2]).await);
        let is_renewed = async || {
            let left = mark_left(&redis, keys[2]).await;
            before.replace(left) < left
        };
        eventually(is_renewed).await;
        drop(kept_out);
    };
    let (counted, ()) = tokio::join!(resident.apply(stock_take(&keys)), watch);
    assert_eq!(counted.unwrap().records[1].levels.locked(), 1);
    for key in keys {
        assert!(redis.keys(&hash(key)).await.is_empty());
    }
}

/// The database is so far away that a release of one record after another would outlast a mark.
#[tokio::test(flavor = "multi_thread")]
async fn a_stock_take_of_many_resident_records_succeeds_during_a_sale() {
    let mut backend = Backend::mariadb().await;
    let redis = RedisServer::start().await.unwrap();
    let locks = sim_locks();
    let selling = open(&backend, &redis, &locks).await;
    let (proxy, url) = backend.proxy().await;
    backend.leased = leased(&url).await;
    let counting = open(&backend, &redis, &locks).await;
    let keys = make_many(selling.as_ref(), 60, 5_000).await;
    for key in &keys {
        selling.change(lock(*key, 1)).await.unwrap();
    }
    proxy.set(Mode::Delay(Duration::from_millis(10)));

    let sale = async {
        for key in keys.iter().cycle() {
            selling.change(lock(*key, 1)).await.unwrap();
        }
    };
    let counted = tokio::select! {
        counted = counting.apply(stock_take(&keys)) => counted,
        () = sale => unreachable!("the sale has no end"),
    };
    assert_eq!(counted.unwrap().records.len(), keys.len());
    selling.wait_for_write_back(PATIENCE).await.unwrap();
    assert_eq!(selling.rejected_orders().await.unwrap(), []);
}
