//! Lines, returns, customers and the errors of orders, with the program on the sample file.

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::command::run;
use crate::support::program::Service;
use crate::support::service::{Answer, Client};

/// The program with the stock of `sample.csv`.
async fn shop(folder: &TempDir) -> Service {
    let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/sample.csv");
    let imported = run(folder, &["import", sample, "--apply"], &[]).await;
    assert!(imported.status.success(), "{imported:?}");
    Service::start_in(folder, &[]).await
}

async fn send(client: &Client, route: &str, body: Value) -> Answer {
    client.post(&format!("/v1/orders/{route}"), body).await
}

fn mugs(quantity: u64) -> Value {
    json!({"lines": [{"sku": "MUG", "quantity": quantity}]})
}

#[track_caller]
fn assert_says(answer: &Answer, words: &str) {
    let detail = answer.body["detail"].as_str().unwrap_or_default();
    assert!(detail.contains(words), "{answer:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_examples_of_all_order_routes_work_on_the_sample_file() {
    let folder = TempDir::new().unwrap();
    let shop = shop(&folder).await;
    let client = &shop.client;
    let description = client.get("/openapi.json").await.ok();
    let lock = &description["components"]["schemas"]["OrderLock"]["example"];
    send(client, "44/lock", lock.clone()).await.ok();
    for verb in ["extend", "unlock", "reserve", "release", "deduct", "return"] {
        let route = &description["paths"][format!("/v1/orders/{{order_id}}/{verb}")]["post"];
        let example = &route["requestBody"]["content"]["application/json"]["example"];
        let done = send(client, &format!("44/{verb}"), example.clone()).await;
        assert!(done.ok()["records"][0]["sku"].is_string(), "{verb}");
    }
    let order = client.get("/v1/orders/44").await.ok();
    assert_eq!(order["customer"], "drop-7:c17");
    let mut lines = order["lines"].as_array().unwrap().iter();
    let shirts = lines.find(|line| line["sku"] == "TEE-M").unwrap();
    let totals = ["refunded", "shipped", "returned"].map(|total| &shirts[total]);
    assert_eq!(totals, [1, 1, 1]);
    let path = format!("/v1/stocks/{}/0/logs?limit=1", shirts["variant_id"]);
    let entry = &client.get(&path).await.ok()["items"][0];
    let logged = ["action", "order_id", "reason"].map(|field| &entry[field]);
    assert_eq!(logged, ["add", "44", "returned"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_conflict_says_if_units_were_paid_shipped_cancelled_or_expired() {
    let folder = TempDir::new().unwrap();
    let shop = shop(&folder).await;
    let client = &shop.client;
    for (order, verbs) in [
        ("paid", &["reserve"][..]),
        ("shipped", &["reserve", "deduct"]),
        ("cancelled", &["unlock"]),
        ("refunded", &["reserve", "release"]),
    ] {
        send(client, &format!("{order}/lock"), mugs(2)).await.ok();
        for verb in verbs {
            send(client, &format!("{order}/{verb}"), json!({}))
                .await
                .ok();
        }
        let whole = send(client, &format!("{order}/reserve"), json!({})).await;
        whole.is_problem(409, "hold_not_found");
        assert_says(&whole, &format!("units of the order: 2 {order}"));
        let part = send(client, &format!("{order}/reserve"), mugs(2)).await;
        part.is_problem(409, "hold_exceeded");
        assert_says(&part, &format!("units of the order: 2 {order}"));
        assert_eq!(
            [&part.body["sku"], &part.body["line"]],
            [&json!("MUG"), &json!(1)]
        );
    }
    assert_says(&send(client, "other/reserve", json!({})).await, "unknown");

    let mut cart = mugs(3);
    cart["expires_in"] = json!(1);
    send(client, "cart/lock", cart).await.ok();
    let has_expired = async || client.get("/v1/orders/cart").await.ok()["lines"][0]["expired"] == 3;
    testkit::eventually(has_expired).await;
    let late = send(client, "cart/reserve", json!({})).await;
    late.is_problem(409, "hold_expired");
    assert_says(&late, "3 expired");
    assert_eq!(late.body["sku"], "MUG");
}

#[tokio::test(flavor = "multi_thread")]
async fn order_requests_with_invalid_lines_customers_or_limits_are_rejected() {
    let folder = TempDir::new().unwrap();
    let shop = shop(&folder).await;
    let client = &shop.client;
    send(client, "1/lock", mugs(2)).await.ok();
    let line = json!({"sku": "MUG", "quantity": 1, "limit": 1});
    for (route, body, words) in [
        ("1/return", json!({}), "`lines`"),
        ("1/deduct", json!({"lines": []}), "0 lines"),
        (
            "1/unlock",
            json!({"lines": [{"sku": "MUG", "quantity": 1, "warehouse_ids": []}]}),
            "0 warehouses",
        ),
        (
            "1/extend",
            json!({"expires_in": 9, "lines": [line]}),
            "`lines`",
        ),
        (
            "1/lock",
            json!({"customer": "ann", "lines": [line]}),
            "or with none; to change the customer, move the units to a new order (see \"Merging carts\"",
        ),
        (
            "2/lock",
            json!({"lines": [line]}),
            "`limit` needs a `customer`",
        ),
        (
            "2/lock",
            json!({"customer": "a b", "lines": [line]}),
            "the customer contains an invalid",
        ),
    ] {
        let answer = send(client, route, body).await;
        answer.is_problem(422, "invalid_request");
        assert_says(&answer, words);
    }
    let lock = |customer: &str, limit: u64| {
        let line = json!({"sku": "MUG", "quantity": 1, "limit": limit});
        json!({"request_id": "3", "customer": customer, "lines": [line]})
    };
    send(client, "3/lock", lock("ann", 1)).await.ok();
    for other in [lock("bob", 1), lock("ann", 2)] {
        let other = send(client, "3/lock", other).await;
        other.is_problem(409, "request_conflict");
    }
    let lines = json!([{"sku": "TEE-M", "quantity": 1, "limit": 1}, line]);
    let refused = send(client, "4/lock", json!({"customer": "ann", "lines": lines})).await;
    refused.is_problem(409, "limit_exceeded");
    assert_eq!(
        [&refused.body["sku"], &refused.body["line"]],
        [&json!("MUG"), &json!(2)]
    );
    client
        .get("/v1/orders/4")
        .await
        .is_problem(404, "not_found");
}

/// An item beyond the limit is only counted. If it were parsed, its type would be the error.
#[tokio::test(flavor = "multi_thread")]
async fn each_list_in_a_request_body_is_rejected_beyond_its_length_limit() {
    let folder = TempDir::new().unwrap();
    let shop = shop(&folder).await;
    let list = |item: Value, most: usize| [vec![item; most], vec![json!(true)]].concat();
    let line = json!({"sku": "MUG", "quantity": 1});
    let wide = json!([{"sku": "MUG", "quantity": 1, "warehouse_ids": list(json!(0), 16)}]);
    let operation = json!({"sku": "MUG", "quantity": 1, "operation": "lock"});
    let record = json!({"sku": "MUG", "stock": 1});
    let mut cases = vec![
        (
            "operations".to_owned(),
            json!({"operations": list(operation, 1_000)}),
            "1001 operations",
        ),
        (
            "stocks".to_owned(),
            json!({"records": list(record, 1_000)}),
            "1001 records",
        ),
    ];
    for verb in ["lock", "reserve", "unlock", "release", "deduct", "return"] {
        let route = format!("orders/1/{verb}");
        cases.push((route.clone(), json!({"lines": wide}), "17 warehouses"));
        cases.push((
            route,
            json!({"lines": list(line.clone(), 500)}),
            "501 lines",
        ));
    }
    for (route, body, words) in cases {
        let answer = shop.client.post(&format!("/v1/{route}"), body).await;
        answer.is_problem(422, "invalid_request");
        assert_says(&answer, words);
    }
}
