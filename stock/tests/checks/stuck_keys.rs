//! An instance freezes before its COMMIT, with a turn, a revision and a request id uncommitted.
//! Only requests with the same customer, order or id wait for it.

use std::sync::Arc;

use rustix::process::Signal;
use serde_json::{Value, json};
use testkit::{SqlDatabase, eventually};
use tokio::task::JoinHandle;

use crate::support::service::{Answer, Client};
use crate::support::shop::{Shop, figure};

/// The body of a lock of one unit. All variants belong to one product.
fn cart(variant: u64, customer: &str) -> Value {
    let line = json!({"variant_id": variant, "quantity": 1, "limit": 1});
    json!({"customer": customer, "lines": [line]})
}

fn with(mut body: Value, field: &str, value: impl Into<Value>) -> Value {
    body[field] = value.into();
    body
}

fn lock(client: &Client, order: &str, body: Value) -> JoinHandle<Answer> {
    let client = client.clone();
    let path = format!("/v1/orders/{order}/lock");
    tokio::spawn(async move { client.post(&path, body).await })
}

/// The frozen instance gets `end`, so that its transaction is either rolled back or committed.
async fn only_requests_with_its_keys_wait(database: SqlDatabase, repository: &str, end: Signal) {
    let nodes = Arc::default();
    let shop = Shop { nodes, database };
    let settings = [("STOCK_REPOSITORY", repository)];
    let frozen = shop.instance(&settings).await;
    let healthy = shop.instance(&settings).await;
    let client = &healthy.client;
    for variant in 1..=2 {
        client.make(variant, 100).await;
    }
    let gate = shop.gate("cut-off").await;
    let first = with(
        with(cart(1, "ann"), "replace", true),
        "request_id",
        "cut-off",
    );
    let first = lock(&frozen.client, "first", first);
    shop.until_at_gate().await;
    frozen.service.signal(Signal::STOP);

    let conflicts = format!(r#"stock_conflicts_total{{repository="{repository}"}}"#);
    let guests_cart = json!({"replace": true, "lines": [{"variant_id": 2, "quantity": 1}]});
    let mut waiting = vec![lock(client, "same-customer", cart(2, "ann"))];
    eventually(async || figure(client, &conflicts).await > 0.0).await;
    waiting.push(lock(client, "first", guests_cart));
    let same_id = with(cart(2, "bob"), "request_id", "cut-off");
    waiting.push(lock(client, "same-id", same_id));
    for other in 0..20 {
        let name = format!("other-{other}");
        lock(client, &name, cart(2, &name)).await.unwrap().ok();
    }
    assert!(waiting.iter().all(|order| !order.is_finished()));
    assert_eq!(
        figure(client, &conflicts).await,
        1.0,
        "an insert has waited again"
    );

    gate.open().await;
    frozen.service.signal(end);
    let is_committed = first.await.is_ok_and(|first| first.status == 200);
    let mut codes = Vec::new();
    for order in waiting {
        codes.push(order.await.unwrap().body["code"].clone());
    }
    if is_committed {
        assert_eq!(
            json!(codes),
            json!(["limit_exceeded", null, "request_conflict"])
        );
    } else {
        assert_eq!(json!(codes), json!([null, null, null]));
    }
    let of_first = "SELECT SUM(locked) FROM stock_holds WHERE order_id = 'first'";
    assert_eq!(shop.number(of_first).await, Some(1), "the carts add up");
}

mod servers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_frozen_instance_blocks_only_conflicting_requests_until_it_resumes() {
        let database = SqlDatabase::shared().await.unwrap();
        only_requests_with_its_keys_wait(database, "redlock", Signal::CONT).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_frozen_instance_blocks_only_conflicting_requests_under_row_locks() {
        let database = SqlDatabase::shared().await.unwrap();
        only_requests_with_its_keys_wait(database, "row-lock", Signal::KILL).await;
    }
}

#[cfg(feature = "long-tests")]
mod containers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_frozen_instance_blocks_only_conflicting_requests_until_killed_on_mysql() {
        let database = SqlDatabase::shared_mysql9().await.unwrap();
        only_requests_with_its_keys_wait(database, "redlock", Signal::KILL).await;
    }
}
