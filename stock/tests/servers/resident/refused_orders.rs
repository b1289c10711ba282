//! Accepted orders that the database refuses are kept for the operator, and all other orders
//! continue.

use stock::internals::repository::StockRepository;
use stock::{Request, RequestId};
use testkit::{PATIENCE, RedisServer};

use crate::support::backends::{Backend, sim_locks};
use crate::support::own_process::own_process;
use crate::support::records::{self, lock};
use crate::support::resident::{ORDERS, open, pause_sync};

#[tokio::test(flavor = "multi_thread")]
async fn a_queued_order_that_the_database_rejects_is_set_aside_and_others_continue() {
    own_process!();
    let (backend, redis) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
    );
    let resident = open(&backend, &redis, &sim_locks()).await;
    let (bad, good) = (
        records::make(resident.as_ref(), 10).await,
        records::make(resident.as_ref(), 10).await,
    );
    for key in [bad, good] {
        resident.change(lock(key, 1)).await.unwrap();
    }
    let kept_out = pause_sync(&redis).await;
    let requests = [
        vec![lock(bad, 3)],
        vec![lock(bad, 1), lock(good, 1)],
        vec![lock(good, 2)],
    ];
    let requests = requests.map(|changes| Request::batch(changes).id(RequestId::generate()));
    for request in &requests {
        resident.apply(request.clone()).await.unwrap();
    }
    let sql = "UPDATE product_stocks SET stock = 3, available_stock = 2 WHERE variant_id = ";
    backend.run_sql(&format!("{sql}{}", bad.variant_id)).await;
    drop(kept_out);
    resident.wait_for_write_back(PATIENCE).await.unwrap();

    let refused = resident.rejected_orders().await.unwrap();
    assert_eq!(refused.len(), 1, "{refused:?}");
    assert_eq!(refused[0].request_id, requests[0].request_id.as_str());
    assert!(refused[0].reason.contains("(3 requested,"), "{refused:?}");
    assert!(
        refused[0].order.contains(&bad.variant_id.to_string()),
        "{refused:?}"
    );
    // The record continues with the levels of the database.
    let after = resident.change(lock(bad, 1)).await.unwrap().levels;
    assert_eq!((after.available(), after.locked()), (0, 3));
    let error = resident.apply(requests[0].clone()).await.unwrap_err();
    assert_eq!(
        error.code(),
        "insufficient_stock",
        "it is decided anew: {error:?}"
    );
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    for key in [bad, good] {
        assert!(resident.reconcile(&[key]).await.unwrap()[0].agrees());
    }
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), good)
            .await
            .record
            .levels
            .locked(),
        4
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_entry_of_the_order_stream_is_set_aside_and_others_continue() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open(&backend, &redis, &sim_locks()).await;
    let key = records::make(resident.as_ref(), 10).await;
    redis
        .command(&[
            "XADD",
            ORDERS,
            "*",
            "request",
            "a",
            "order",
            "of a later version",
        ])
        .await
        .unwrap();
    resident.change(lock(key, 1)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .record
            .version,
        1
    );
    let refused = resident.rejected_orders().await.unwrap();
    assert_eq!(
        (refused.len(), &*refused[0].order),
        (1, "of a later version")
    );
}
