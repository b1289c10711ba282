//! Two requests with one id, of which Redis or the database knows only one.

use serde_json::json;
use stock::internals::repository::{Resident, StockRepository};
use stock::{Change, Operation, Request, RequestId, StockKey};
use testkit::{PATIENCE, RedisServer, Reply};

use crate::support::backends::{Backend, locks_on, sim_nodes};
use crate::support::records::{self, lock};
use crate::support::resident::{ORDERS, open, open_lagging, serve_lagging};

fn request(id: &RequestId, key: StockKey, operation: Operation, units: u64) -> Request {
    Request::one(Change::new(key, operation, records::quantity(units))).id(id.clone())
}

async fn assert_refused(resident: &Resident, request: Request, code: &str) {
    let error = resident.apply(request).await.unwrap_err();
    assert_eq!(error.code(), code, "{error:?}");
}

/// The locked units in the database, when it has all orders.
async fn locked(resident: &Resident, key: StockKey) -> u64 {
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    assert_eq!(resident.rejected_orders().await.unwrap(), []);
    let audit = records::reconciled_audit(resident.store(), key).await;
    audit.record.levels.locked()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resident_order_with_the_id_of_a_delivery_is_a_conflict_and_takes_no_unit() {
    let redis = RedisServer::start().await.unwrap();
    let running = serve_lagging(&redis).await;
    let client = &running.client;
    client.make(1, 0).await;
    let one = |id| json!({"quantity": 1, "request_id": id});
    client.change(1, "add", one("1001")).await.ok();
    let reused = client.change(1, "lock", one("1001")).await;
    reused.is_problem(409, "request_conflict");
    client.change(1, "lock", one("1002")).await.ok();
    let late = client.change(1, "lock", one("1003")).await;
    late.is_problem(409, "insufficient_stock");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resident_order_is_checked_against_request_ids_only_the_database_has() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let key = records::make(&resident, 10).await;
    let id = RequestId::generate();
    let first = request(&id, key, Operation::Lock, 2);
    backend.row_lock().apply(first.clone()).await.unwrap();

    assert!(resident.apply(first).await.unwrap().replayed);
    let other = request(&id, key, Operation::Lock, 3);
    assert_refused(&resident, other, "request_conflict").await;
    assert_eq!(resident.get(key).await.unwrap().levels.locked(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_with_the_id_of_an_order_queued_in_redis_is_a_conflict() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let sold = records::make(&resident, 10).await;
    let other = records::make(&resident, 10).await;
    for operation in [Operation::Add, Operation::Reset, Operation::Lock] {
        let id = RequestId::generate();
        resident
            .apply(request(&id, sold, Operation::Lock, 1))
            .await
            .unwrap();
        let reused = request(&id, other, operation, 1);
        assert_refused(&resident, reused, "request_conflict").await;
    }
    assert_eq!(locked(&resident, sold).await, 3);
    assert_eq!(resident.get(other).await.unwrap().version, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_id_of_a_rejected_request_can_be_used_for_a_resident_order() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let key = records::make(&resident, 10).await;
    let id = RequestId::generate();
    let refused = request(&id, key, Operation::Unlock, 1);
    assert_refused(&resident, refused, "insufficient_locked").await;
    let order = resident.apply(request(&id, key, Operation::Lock, 1)).await;
    assert!(!order.unwrap().replayed);
    assert_eq!(locked(&resident, key).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn exactly_one_of_several_concurrent_requests_with_one_id_is_applied() {
    let (backend, redis) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
    );
    let nodes = sim_nodes();
    let first = open(&backend, &redis, &locks_on(&nodes)).await;
    let second = open(&backend, &redis, &locks_on(&nodes)).await;
    let keys = records::make_many(first.as_ref(), 3, 100).await;
    let mut orders = 0;
    for _ in 0..30 {
        let id = RequestId::generate();
        let outcomes: [_; 4] = tokio::join!(
            first.apply(request(&id, keys[0], Operation::Lock, 1)),
            second.apply(request(&id, keys[1], Operation::Lock, 1)),
            second.apply(request(&id, keys[2], Operation::Add, 1)),
            first.apply(request(&id, keys[2], Operation::Add, 2)),
        )
        .into();
        let is_conflict = |error: &&_| {
            stock::internals::repository::RepositoryError::code(error) == "request_conflict"
        };
        let errors = outcomes.iter().filter_map(|outcome| outcome.as_ref().err());
        assert_eq!(errors.filter(is_conflict).count(), 3, "{outcomes:?}");
        assert!(outcomes.iter().any(Result::is_ok), "{outcomes:?}");
        orders += u64::from(outcomes[..2].iter().any(Result::is_ok));
    }
    assert_eq!(
        locked(&first, keys[0]).await + locked(&first, keys[1]).await,
        orders
    );
}

/// An instance with row locks does not ask Redis for ids.
#[tokio::test(flavor = "multi_thread")]
async fn a_queued_order_keeps_its_units_if_a_row_lock_instance_reuses_its_id() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let sold = records::make(&resident, 1).await;
    let other = records::make(&resident, 1).await;
    let id = RequestId::generate();
    resident
        .apply(request(&id, sold, Operation::Lock, 1))
        .await
        .unwrap();
    let delivery = request(&id, other, Operation::Add, 1);
    backend.row_lock().apply(delivery).await.unwrap();

    assert_eq!(locked(&resident, sold).await, 1);
    assert_refused(&resident, Request::one(lock(sold, 1)), "insufficient_stock").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_still_queued_in_redis_can_be_looked_up_by_its_request_id() {
    let redis = RedisServer::start().await.unwrap();
    let running = serve_lagging(&redis).await;
    let client = &running.client;
    client.make(1, 5).await;
    let order = json!({"quantity": 2, "request_id": "waits"});
    client.change(1, "lock", order).await.ok();

    client
        .get("/v1/requests/unknown")
        .await
        .is_problem(404, "not_found");
    let waiting = redis.command(&["XLEN", ORDERS]).await.unwrap();
    assert_eq!(waiting, Reply::Int(1), "another id needs no orders");
    let answer = client.get("/v1/requests/waits").await.ok();
    assert_eq!(answer["records"][0]["locked_stock"], 2, "{answer}");
}
