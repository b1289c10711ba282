//! Which requests for orders Redis takes, which wait for it, and which end the residence.

use stock::internals::repository::StockRepository;
use stock::{Change, Operation, Reason, Reference, StockKey};
use testkit::RedisServer;

use crate::support::backends::Backend;
use crate::support::orders::{Step, line_in, lock_lines};
use crate::support::records::{
    fresh_order, levels_of, lock, make, make_in_warehouses, quantity, reconciled_audit,
};
use crate::support::resident::open_lagging;

async fn is_resident(backend: &Backend, key: StockKey) -> bool {
    let row = backend.store.read(key).await.unwrap().unwrap();
    row.resident_epoch.is_some()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_still_queued_in_redis_can_be_paid_and_its_record_stays_resident() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let (key, order) = (make(&resident, 10).await, fresh_order());
    let place = lock_lines(&[(key, 2)]).of(&order);
    resident.apply_order(place).await.unwrap();
    assert_eq!(reconciled_audit(&backend.store, key).await.log.entries, 0);

    let paid = resident.apply_order(Step::RESERVE.of(&order)).await;
    assert_eq!(levels_of(&paid.unwrap()), [(8, 0, 2)]);
    assert!(is_resident(&backend, key).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_redis_cannot_queue_moves_its_record_back_to_the_database() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let [key, other] = make_in_warehouses(&resident, [100, 100]).await;
    let order = fresh_order();
    let make_resident = async || {
        resident
            .change(lock(key, 1).order(order.clone()))
            .await
            .unwrap();
        assert!(is_resident(&backend, key).await);
    };
    for change in [
        Change::remove(key, quantity(1)),
        lock(key, 1).keep(quantity(1)),
        lock(key, 1).reason(Reason::new("sample").unwrap()),
        Change::new(key, Operation::Add, quantity(1)).reference(Reference::new("7").unwrap()),
    ] {
        make_resident().await;
        resident.change(change.clone()).await.unwrap();
        assert!(!is_resident(&backend, key).await, "{change:?}");
    }
    let anywhere = Step::lock(&[line_in(&[key, other], 1)]);
    for verb in [anywhere, Step::extend(600)] {
        make_resident().await;
        resident.apply_order(verb.clone().of(&order)).await.unwrap();
        assert!(!is_resident(&backend, key).await, "{verb:?}");
    }
    let levels = reconciled_audit(&backend.store, key).await.record.levels;
    assert_eq!((levels.stock(), levels.locked()), (100, 9));
}
