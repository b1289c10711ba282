//! Orders that arrive together share a call of Redis, and are decided one after another.

use futures_util::future::join_all;
use stock::internals::repository::StockRepository;
use stock::{Change, Operation, Request};
use testkit::{PATIENCE, RedisServer};

use crate::checks::repository::setups::residents::rush_without_waiting;
use crate::support::backends::Backend;
use crate::support::records::{self, lock};
use crate::support::resident::open_lagging;

async fn script_calls(redis: &RedisServer) -> u64 {
    let info = redis.command(&["INFO", "commandstats"]).await.unwrap();
    let (_, calls) = info.text().unwrap().split_once("evalsha:calls=").unwrap();
    calls.split(',').next().unwrap().parse().unwrap()
}

#[tokio::test]
async fn concurrent_resident_orders_share_redis_calls_and_are_applied_in_sequence() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let key = records::make(&resident, 1_000).await;
    resident.change(lock(key, 1)).await.unwrap();
    let before = script_calls(&redis).await;

    let answers = join_all((0..200).map(|_| resident.change(lock(key, 1)))).await;
    let calls = script_calls(&redis).await - before;
    assert!(calls <= 10, "{calls} calls");
    let locked = answers.into_iter().map(|it| it.unwrap().levels.locked());
    let mut locked = Vec::from_iter(locked);
    locked.sort_unstable();
    assert_eq!(locked, Vec::from_iter(2..=201));
    assert!(resident.reconcile(&[key]).await.unwrap()[0].agrees());
}

#[tokio::test]
async fn baskets_that_share_a_redis_call_each_get_all_their_units_or_none() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let plenty = records::make(&resident, 1_000).await;
    let scarce = records::make(&resident, 11).await;
    let basket = || Request::batch(vec![lock(plenty, 3), lock(scarce, 1)]);
    resident.apply(basket()).await.unwrap();

    let answers = join_all((0..50).map(|_| resident.apply(basket()))).await;
    let refusals: Vec<_> = answers.iter().filter_map(|it| it.as_ref().err()).collect();
    assert_eq!(refusals.len(), 40);
    assert!(refusals.iter().all(|it| it.code() == "insufficient_stock"));
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    for (key, units) in [(plenty, 33), (scarce, 11)] {
        let audit = records::reconciled_audit(resident.store(), key).await;
        assert_eq!(audit.record.levels.locked(), units);
        assert_eq!(resident.get(key).await.unwrap(), audit.record);
    }
    assert_eq!(resident.rejected_orders().await.unwrap(), []);
}

#[tokio::test]
async fn duplicate_orders_that_share_a_redis_call_are_applied_once() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let key = records::make(&resident, 100).await;
    resident.change(lock(key, 1)).await.unwrap();

    let request = Request::one(lock(key, 2));
    let answers = join_all((0..5).map(|_| resident.apply(request.clone()))).await;
    let answers: Vec<_> = answers.into_iter().map(Result::unwrap).collect();
    assert_eq!(answers.iter().filter(|it| !it.replayed).count(), 1);
    assert!(answers.iter().all(|it| it.records[0].levels.locked() == 3));
}

#[tokio::test]
async fn a_sold_out_resident_record_replays_retries_and_sells_new_units_once() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let key = records::make(&resident, 1).await;
    let sold = Request::one(lock(key, 1));
    resident.apply(sold.clone()).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let forget = ["DEL", "product_stock:resident:requests"];
    redis.command(&forget).await.unwrap();

    for round in 2..20 {
        let refusal = resident.change(lock(key, 1)).await.unwrap_err();
        assert_eq!(refusal.code(), "insufficient_stock");
        assert!(resident.apply(sold.clone()).await.unwrap().replayed);
        let delivery = Change::new(key, Operation::Add, records::quantity(1));
        resident.change(delivery).await.unwrap();
        let after = resident.change(lock(key, 1)).await.unwrap().levels;
        assert_eq!((after.available(), after.locked()), (0, round));
    }
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    assert_eq!(resident.rejected_orders().await.unwrap(), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_buyers_buy_each_unit_of_a_resident_record_exactly_once() {
    rush_without_waiting(&Backend::sqlite().await).await;
    rush_without_waiting(&Backend::mariadb().await).await;
}
