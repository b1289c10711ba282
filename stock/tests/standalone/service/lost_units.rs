//! A payment without lines never hides that units of the order have expired.

use serde_json::{Value, json};
use testkit::eventually;

use crate::support::backends::Backend;
use crate::support::program::Service;
use crate::support::service::{Answer, Client};

const CAP: u64 = 1;
const PEN: u64 = 2;

async fn order(client: &Client, verb: &str, body: Value) -> Answer {
    client.post(&format!("/v1/orders/7/{verb}"), body).await
}

fn line(variant: u64, quantity: u64) -> Value {
    json!({"lines": [{"variant_id": variant, "quantity": quantity}]})
}

/// The order has lost two caps, and has locked a pen. It also has `closed` holds of other items.
async fn shop(closed: u64) -> (Backend, Service) {
    let backend = Backend::sqlite().await;
    let service = Service::start(&[("DATABASE_URL", &backend.url)]).await;
    let client = &service.client;
    let records = Vec::from_iter((1..closed + 3).map(|id| json!({"variant_id": id, "stock": 5})));
    client
        .post("/v1/stocks", json!({"records": records}))
        .await
        .ok();
    if closed > 0 {
        let lines =
            Vec::from_iter((3..closed + 3).map(|id| json!({"variant_id": id, "quantity": 1})));
        order(client, "lock", json!({"lines": lines})).await.ok();
        order(client, "unlock", json!({})).await.ok();
    }
    let mut caps = line(CAP, 2);
    caps["expires_in"] = json!(1);
    order(client, "lock", caps).await.ok();
    eventually(async || client.get("/v1/stocks/1/0").await.ok()["available_stock"] == 5).await;
    order(client, "lock", line(PEN, 1)).await.ok();
    (backend, service)
}

async fn assert_refused(client: &Client) {
    for (verb, body) in [
        ("reserve", json!({})),
        ("extend", json!({"expires_in": 60})),
    ] {
        let answer = order(client, verb, body).await;
        answer.is_problem(409, "hold_expired");
        assert_eq!(answer.body["variant_id"], CAP);
    }
}

async fn set_cart(client: &Client, variant: u64, quantity: u64) {
    let mut cart = line(variant, quantity);
    cart["replace"] = json!(true);
    order(client, "lock", cart).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn after_an_expiry_a_payment_without_lines_is_refused_until_the_cart_is_set() {
    for closed in [0, 300] {
        let (_backend, service) = shop(closed).await;
        let client = &service.client;
        assert_refused(client).await;
        order(client, "lock", line(CAP, 1)).await.ok();
        assert_refused(client).await;
        // This closes the hold, which has still lost a cap.
        order(client, "unlock", line(CAP, 1)).await.ok();
        order(client, "lock", line(PEN, 1)).await.ok();
        assert_refused(client).await;
        // The customer may want this cap in addition to the expired one.
        order(client, "lock", line(CAP, 1)).await.ok();
        assert_refused(client).await;
        set_cart(client, CAP, 2).await;
        let paid = order(client, "reserve", json!({})).await.ok();
        assert_eq!(paid["records"][0]["reserved_stock"], 2);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_lock_or_late_payment_lets_a_payment_without_lines_through() {
    let caps = json!({"quantity": 2, "order_id": "7"});
    for (path, body) in [
        ("/v1/orders/7/lock", line(CAP, 2)),
        ("/v1/stocks/1/0/lock", caps),
        ("/v1/orders/7/reserve", line(CAP, 2)),
    ] {
        let (_backend, service) = shop(0).await;
        let client = &service.client;
        client.post(path, body).await.ok();
        assert_refused(client).await;
        order(client, "cancel", json!({})).await.ok();
        order(client, "lock", line(CAP, 1)).await.ok();
        order(client, "reserve", json!({})).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_payment_gets_no_unit_that_was_locked_again() {
    let (_backend, service) = shop(0).await;
    let client = &service.client;
    order(client, "lock", line(CAP, 2)).await.ok();
    order(client, "reserve", line(CAP, 2)).await.ok();
    let second = order(client, "reserve", line(CAP, 2)).await;
    second.is_problem(409, "hold_exceeded");
    let caps = client.get("/v1/stocks/1/0").await.ok();
    assert_eq!(caps["reserved_stock"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_the_cart_gives_up_lost_units_that_an_earlier_release_has_stored() {
    for closed in [0, 300] {
        let (backend, service) = shop(closed).await;
        backend.run_sql("UPDATE stock_holds SET lapsed = 0").await;
        assert_refused(&service.client).await;
        order(&service.client, "lock", line(CAP, 2)).await.ok();
        assert_refused(&service.client).await;
        set_cart(&service.client, PEN, 1).await;
        order(&service.client, "reserve", json!({})).await.ok();
    }
}
