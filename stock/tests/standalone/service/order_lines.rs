//! The examples and limits of the routes for orders, with the program on the sample file.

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
async fn the_examples_of_the_schemas_lock_extend_and_reserve_an_order() {
    let folder = TempDir::new().unwrap();
    let shop = shop(&folder).await;
    let description = shop.client.get("/openapi.json").await.ok();
    let schemas = &description["components"]["schemas"];
    let operations = schemas["Operation"]["enum"].as_array().unwrap();
    assert!(operations.contains(&json!("remove")));
    for (verb, schema) in [
        ("lock", "OrderLock"),
        ("extend", "OrderExtension"),
        ("reserve", "OrderMove"),
    ] {
        let route = &description["paths"][format!("/v1/orders/{{order_id}}/{verb}")]["post"];
        assert!(route["summary"].is_string(), "{route}");
        let example = schemas[schema]["example"].clone();
        send(&shop.client, &format!("44/{verb}"), example)
            .await
            .ok();
    }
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
        answer.has_detail(words);
    }
}
