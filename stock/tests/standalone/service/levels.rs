//! `GET /v1/levels`: what it returns, and what it rejects.

use serde_json::json;

use crate::support::service::Running;

#[tokio::test(flavor = "multi_thread")]
async fn the_levels_endpoint_returns_the_same_items_as_the_stock_list() {
    let running = Running::start().await;
    let client = &running.client;
    let records = json!([
        {"sku": "MUG", "variant_id": 9, "stock": 1},
        {"sku": "MUG", "warehouse_id": 3, "stock": 2},
    ]);
    let later = json!([{"sku": "TEE M/ü&", "variant_id": 1, "stock": 3}]);
    let skus = "sku=TEE+M%2F%C3%BC%26&sku=CUP&sku=MUG&sku=MUG&sku=unknown";
    for (path, body, in_warehouse_0) in [
        ("stocks", json!({"records": records}), 1),
        ("stocks", json!({"records": later}), 2),
        (
            "orders/1/lock",
            json!({"lines": [{"sku": "MUG", "quantity": 1}]}),
            2,
        ),
        ("skus/rename", json!({"from": "MUG", "to": "CUP"}), 2),
    ] {
        client.post(&format!("/v1/{path}"), body).await.ok();
        for (parameter, warehouse, count) in [
            ("", 0, in_warehouse_0),
            ("&warehouse_id=3", 3, 1),
            ("&warehouse_id=4", 4, 0),
        ] {
            let levels = client.get(&format!("/v1/levels?{skus}{parameter}")).await;
            let list = format!("/v1/stocks?{skus}&warehouse_id={warehouse}");
            let items = client.get(&list).await.ok()["items"].take();
            assert_eq!(items.as_array().unwrap().len(), count, "{path}: {items}");
            assert_eq!(levels.ok(), json!({"items": items}), "after {path}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_levels_endpoint_returns_each_record_of_several_warehouses_once() {
    let running = Running::start().await;
    let client = &running.client;
    for (sku, warehouse, stock) in [("MUG", 1, 200), ("TEE", 0, 3), ("MUG", 0, 0), ("MUG", 7, 9)] {
        let record = json!({"sku": sku, "warehouse_id": warehouse, "stock": stock});
        client
            .post("/v1/stocks", json!({"records": [record]}))
            .await
            .ok();
    }
    let query = "warehouse_ids=0&sku=MUG&warehouse_ids=1&sku=TEE&warehouse_ids=0&warehouse_ids=4";
    let levels = client.get(&format!("/v1/levels?{query}")).await.ok();
    let stocks = levels["items"].as_array().unwrap().iter();
    assert_eq!(
        Vec::from_iter(stocks.map(|item| &item["stock"])),
        [200, 3, 0]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_levels_endpoint_rejects_invalid_parameters_and_says_what_is_allowed() {
    let running = Running::start().await;
    let get = async |query: &str| running.client.get(&format!("/v1/levels{query}")).await;
    let skus = |count| format!("?{}", vec!["sku=A"; count].join("&"));
    assert_eq!(get(&skus(100)).await.ok(), json!({"items": []}));
    let warehouses = |count| format!("?sku=A{}", "&warehouse_ids=1".repeat(count));
    get(&warehouses(10)).await.ok();
    let ids = "warehouse_id: expected whole numbers from 0 to 9223372036854775807";
    for (query, detail) in [
        ("", "sku: 0 values; expected 1 to 100"),
        ("?warehouse_id=0", "sku: 0 values; expected 1 to 100"),
        (&skus(101), "sku: 101 values; expected 1 to 100"),
        ("?sku=", "is empty; expected 1 to 128 bytes"),
        ("?sku=A&warehouse_id=", ids),
        ("?sku=A&warehouse_id=-1", ids),
        ("?sku=A&warehouse_id=Berlin", ids),
        ("?sku=A&warehouse_id=9223372036854775808", ids),
        ("?sku=A&warehouse_id=0&warehouse_id=1", "warehouse_id"),
        ("?sku=A&cursor=1", "`cursor`"),
        ("?sku[]=A", "unknown field `sku[]`"),
        ("?product_id=101", "unknown field `product_id`"),
        (
            &warehouses(11),
            "warehouse_ids: 11 values; expected 1 to 10",
        ),
        ("?sku=A&warehouse_ids=0,1", "repeat the parameter for each"),
        (
            "?sku=A&warehouse_ids=",
            "warehouse_ids: expected whole numbers",
        ),
        ("?sku=A&warehouse_id=0&warehouse_ids=0", "only one of them"),
    ] {
        let answer = get(query).await;
        answer.is_problem(422, "invalid_request");
        let said = answer.body["detail"].as_str().unwrap();
        assert!(said.contains(detail), "{query}: {said}");
    }
}
