//! The log lines for slow and for rejected orders.

use std::time::Duration;

use serde_json::{Value, json};
use stock::StockKey;
use testkit::eventually;
use tokio::time::timeout;

use crate::support::backends::{locks, open};
use crate::support::service::Answer;
use crate::support::shop::{Instance, Shop};

/// Longer than the time from which a request counts as slow.
const LONG: Duration = Duration::from_secs(5);

/// Starts an instance that sells `MUG` as variant 1 and `TEE` as variant 2.
async fn instance(shop: &Shop, settings: &[(&str, &str)]) -> Instance {
    let settings = [&[("STOCK_LOG_FORMAT", "json"), ("RUST_LOG", "")], settings].concat();
    let instance = shop.instance(&settings).await;
    let record = |id, sku| json!({"variant_id": id, "sku": sku, "stock": 5});
    let records = json!({"records": [record(1, "MUG"), record(2, "TEE")]});
    instance.client.post("/v1/stocks", records).await.ok();
    instance
}

fn tee() -> StockKey {
    StockKey::new(2, 0).unwrap()
}

async fn order(instance: &Instance, skus: &[&str]) -> Answer {
    let lines = Vec::from_iter(skus.iter().map(|sku| json!({"sku": sku, "quantity": 1})));
    let body = json!({"request_id": "44-cart", "lines": lines});
    instance.client.post("/v1/orders/44/lock", body).await
}

/// Waits for a line about the order that has this message.
async fn logged(instance: &Instance, message: &str) -> Value {
    let find = || {
        let said = instance.service.log();
        let is_it = |line: &&str| line.contains(message) && line.contains("/v1/orders/44/");
        said.lines().find(is_it).map(str::to_owned)
    };
    eventually(async || find().is_some()).await;
    serde_json::from_str(&find().unwrap()).unwrap()
}

async fn assert_waited_for(instance: &Instance, longest: &str) {
    let line = logged(instance, "a request was slow").await;
    let fields = &line["fields"];
    assert_eq!(line["level"], "WARN");
    assert_eq!(fields["order"], "44", "{line}");
    assert_eq!(fields["request_id"], "44-cart", "{line}");
    assert_eq!(fields["sku"], "TEE", "{line}");
    let waits = fields["waited_for"].as_str().unwrap();
    assert!(waits.starts_with(longest), "{line}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_line_of_a_slow_order_names_the_sku_whose_row_was_locked() {
    let shop = Shop::open().await;
    let instance = instance(&shop, &[]).await;
    let store = open(&shop.database.url()).await.unwrap();
    let mut other = store.begin().await.unwrap();
    other.lock_rows(&[tee()]).await.unwrap();
    let mut basket = Box::pin(order(&instance, &["MUG", "TEE"]));
    timeout(LONG, &mut basket).await.unwrap_err();
    other.rollback().await;
    basket.await.ok();
    assert_waited_for(&instance, "rows").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_fails_after_its_wait_for_a_lease_is_logged() {
    let shop = Shop::open().await;
    let instance = instance(&shop, &[("STOCK_REQUEST_TIMEOUT", "5")]).await;
    let _other = locks(&shop.nodes).lock(tee().lock_key()).await.unwrap();
    assert_eq!(order(&instance, &["TEE"]).await.status, 503);
    assert_waited_for(&instance, "lease").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_order_is_logged_when_its_client_gives_up() {
    let shop = Shop::open().await;
    let instance = instance(&shop, &[("STOCK_REPOSITORY", "row-lock")]).await;
    let gate = shop.gate("44-cart").await;
    let patience = async {
        shop.until_at_gate().await;
        // The request has begun, and counts as slow after two seconds.
        tokio::time::sleep(Duration::from_secs(3)).await;
    };
    tokio::select! {
        response = order(&instance, &["TEE"]) => panic!("{response:?}"),
        () = patience => {}
    }
    assert_waited_for(&instance, "database").await;
    gate.open().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_documented_rust_log_filter_logs_a_rejected_order() {
    let manual = include_str!("../../../docs/monitoring.md");
    let (_, rest) = manual.split_once("`RUST_LOG=").unwrap();
    let (filter, _) = rest.split_once('`').unwrap();
    let shop = Shop::open().await;
    let instance = instance(&shop, &[("RUST_LOG", filter)]).await;
    order(&instance, &["HAT"]).await;
    let line = logged(&instance, "request completed").await;
    assert_eq!(line["span"]["code"], "not_found", "{line}");
}
