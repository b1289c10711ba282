//! Whole orders, removals, reasons and references over HTTP.

use serde_json::{Value, json};

use crate::support::service::{Answer, Client, Running};

/// A service with 3 shirts in warehouse 0, 10 in warehouse 1, and 5 mugs in warehouse 0.
async fn shop() -> Running {
    let running = Running::start().await;
    let records = json!({"records": [
        {"sku": "TEE-M", "variant_id": 1, "stock": 3},
        {"sku": "TEE-M", "variant_id": 1, "warehouse_id": 1, "stock": 10},
        {"sku": "MUG", "variant_id": 2, "stock": 5},
    ]});
    running.client.post("/v1/stocks", records).await.ok();
    running
}

async fn order(client: &Client, verb: &str, body: Value) -> Answer {
    client.post(&format!("/v1/orders/44/{verb}"), body).await
}

/// These fields of each item of a list.
fn columns(items: &Value, fields: &[&str]) -> Value {
    let row = |item: &Value| {
        fields
            .iter()
            .map(|field| item[field].clone())
            .collect::<Value>()
    };
    items.as_array().unwrap().iter().map(row).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_by_sku_is_placed_extended_paid_and_shipped() {
    let running = shop().await;
    let client = &running.client;
    let lock = json!({"request_id": "44-lock", "expires_in": 900, "lines": [
        {"sku": "MUG", "quantity": 5},
        {"sku": "TEE-M", "quantity": "4", "warehouse_ids": [7, 0, "1"]},
    ]});
    let placed = order(client, "lock", lock.clone()).await.ok();
    assert_eq!(
        columns(
            &placed["records"],
            &["sku", "warehouse_id", "available_stock", "locked_stock"]
        ),
        json!([["MUG", 0, 0, 5], ["TEE-M", 1, 6, 4]])
    );
    order(client, "extend", json!({"expires_in": 600}))
        .await
        .ok();
    let paid = order(client, "reserve", json!({"request_id": "44-paid"}))
        .await
        .ok();
    assert_eq!(
        columns(&paid["records"], &["variant_id", "reserved_stock"]),
        json!([[1, 4], [2, 5]])
    );
    order(client, "unlock", json!({}))
        .await
        .is_problem(409, "hold_not_found");
    let shipped = order(client, "deduct", json!({"reference": "parcel 7"}))
        .await
        .ok();
    assert_eq!(columns(&shipped["records"], &["stock"]), json!([[6], [0]]));
    order(client, "release", json!({}))
        .await
        .is_problem(409, "hold_not_found");

    assert_eq!(order(client, "lock", lock).await.replayed(), placed);
    let again = order(client, "reserve", json!({"request_id": "44-paid"})).await;
    assert_eq!(
        columns(&again.body["holds"], &["state"]),
        json!([["closed"], ["closed"]])
    );
    assert_eq!(again.replayed(), paid);
    let other = order(client, "deduct", json!({"request_id": "44-paid"})).await;
    other.is_problem(409, "request_conflict");
    let log = client.get("/v1/stocks/2/0/logs?limit=4").await.ok();
    assert_eq!(
        columns(&log["items"], &["action", "quantity", "reference"]),
        json!([
            ["deduct", 5, "parcel 7"],
            ["reserve", 5, null],
            ["lock", 0, null],
            ["lock", 5, null]
        ])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retried_order_with_equivalent_lines_is_replayed() {
    let running = shop().await;
    let lock = async |line: Value| {
        order(
            &running.client,
            "lock",
            json!({"request_id": "a", "lines": [line]}),
        )
        .await
    };
    lock(json!({"sku": "MUG", "quantity": 2})).await.ok();
    lock(json!({"variant_id": 2, "warehouse_ids": [0], "keep": 0, "quantity": "2"}))
        .await
        .replayed();
    let other = lock(json!({"sku": "MUG", "quantity": 2, "keep": 1})).await;
    other.is_problem(409, "request_conflict");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_order_reports_its_failing_line_and_locks_nothing() {
    let running = shop().await;
    let many: Vec<_> = (0..17).collect();
    for (line, status, code, detail) in [
        (
            json!({"sku": "TEE-M", "quantity": 4}),
            409,
            "insufficient_stock",
            "3 available",
        ),
        (
            json!({"sku": "TEE-M", "quantity": 3}),
            409,
            "insufficient_stock",
            "1 must stay",
        ),
        (
            json!({"sku": "TEE-M", "quantity": 10, "warehouse_ids": [7, 1]}),
            409,
            "insufficient_stock",
            "more than 9",
        ),
        (
            json!({"sku": "TEE-M", "quantity": 1, "warehouse_ids": [7, 8]}),
            404,
            "not_found",
            "warehouse 7",
        ),
        (
            json!({"sku": "HAT", "quantity": 1}),
            404,
            "not_found",
            "HAT",
        ),
        (
            json!({"sku": "TEE-M", "quantity": 0}),
            422,
            "invalid_quantity",
            "quantity 0",
        ),
        (
            json!({"sku": "TEE-M", "quantity": 1, "keep": -1}),
            422,
            "invalid_request",
            "keep",
        ),
        (
            json!({"sku": "TEE-M", "quantity": 1, "warehouse_ids": []}),
            422,
            "invalid_request",
            "0 warehouses",
        ),
        (
            json!({"sku": "TEE-M", "quantity": 1, "warehouse_ids": many}),
            422,
            "invalid_request",
            "17 warehouses",
        ),
        (
            json!({"sku": "TEE-M", "quantity": 1, "warehouse_id": 0, "warehouse_ids": [1]}),
            422,
            "invalid_request",
            "either",
        ),
    ] {
        let body = json!({"keep": 1, "lines": [{"sku": "MUG", "quantity": 5, "keep": 0}, line]});
        let answer = order(&running.client, "lock", body).await;
        answer.is_problem(status, code);
        assert_eq!(answer.body["line"], 2, "{answer:?}");
        assert!(
            answer.body["detail"].as_str().unwrap().contains(detail),
            "{answer:?}"
        );
    }
    let too_many = vec![json!({"sku": "MUG", "quantity": 1}); 501];
    for (verb, body) in [
        ("lock", json!({"lines": []})),
        ("lock", json!({"lines": too_many})),
        ("extend", json!({})),
        ("extend", json!({"expires_in": 0})),
        // It would ship everything, although the client means one unit.
        ("deduct", json!({"quantity": 1})),
    ] {
        order(&running.client, verb, body)
            .await
            .is_problem(422, "invalid_request");
    }
    assert_eq!(
        running.client.get("/v1/orders/44/holds").await.ok()["items"],
        json!([])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_and_the_feed_have_reasons_and_references() {
    let running = shop().await;
    let client = &running.client;
    let cursor = client.get("/v1/changes").await.ok()["next_cursor"].clone();
    assert_eq!(
        client
            .change(1, "remove", json!({"quantity": 1}))
            .await
            .ok()["stock"],
        2
    );
    let transfer = json!({"operations": [
        {"sku": "TEE-M", "warehouse_id": 1, "operation": "remove", "quantity": 4, "reason": "transfer", "reference": "T-7"},
        {"sku": "TEE-M", "operation": "add", "quantity": 4, "reason": "<b>Übertrag</b> 📦", "reference": "T-7"},
    ]});
    client.post("/v1/operations", transfer).await.ok();

    let fields = ["warehouse_id", "action", "quantity", "reason", "reference"];
    let removed = json!([0, "reset", 2, "removed", null]);
    let added = json!([0, "add", 4, "<b>Übertrag</b> 📦", "T-7"]);
    let log = client.get("/v1/stocks/1/0/logs?limit=2").await.ok();
    assert_eq!(columns(&log["items"], &fields), json!([added, removed]));
    let changes = client
        .get(&format!("/v1/changes?after={}", cursor.as_str().unwrap()))
        .await
        .ok();
    assert_eq!(
        columns(&changes["items"], &fields),
        json!([removed, added, [1, "reset", 6, "transfer", "T-7"]])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn operations_reject_invalid_or_inapplicable_fields_with_the_cause() {
    let running = shop().await;
    for (operation, body, status, code, detail) in [
        (
            "remove",
            json!({"quantity": 4}),
            409,
            "insufficient_stock",
            "3 available",
        ),
        (
            "remove",
            json!({"quantity": 0}),
            422,
            "invalid_quantity",
            "quantity 0",
        ),
        (
            "remove",
            json!({"quantity": 1, "version": 7}),
            409,
            "version_conflict",
            "version 0",
        ),
        (
            "remove",
            json!({"quantity": 1, "expected_stock": 3}),
            422,
            "invalid_request",
            "`reset` only",
        ),
        (
            "lock",
            json!({"quantity": 1, "keep": 3}),
            409,
            "insufficient_stock",
            "3 must stay",
        ),
        (
            "add",
            json!({"quantity": 1, "keep": 3}),
            422,
            "invalid_request",
            "only for `lock`",
        ),
        (
            "add",
            json!({"quantity": 1, "reason": "x".repeat(33)}),
            422,
            "invalid_request",
            "33 characters",
        ),
        (
            "add",
            json!({"quantity": 1, "reference": "a\tb"}),
            422,
            "invalid_request",
            "U+0009",
        ),
        (
            "extend",
            json!({"quantity": 1}),
            422,
            "invalid_operation",
            "add, remove or reset",
        ),
    ] {
        let answer = running.client.change(1, operation, body).await;
        answer.is_problem(status, code);
        assert!(
            answer.body["detail"].as_str().unwrap().contains(detail),
            "{answer:?}"
        );
    }
    assert_eq!(
        running.client.get("/v1/stocks/1/0").await.ok()["version"],
        0
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn unlocking_an_expired_hold_says_that_the_units_are_free() {
    let running = shop().await;
    let client = &running.client;
    order(
        client,
        "lock",
        json!({"lines": [{"sku": "MUG", "quantity": 2}]}),
    )
    .await
    .ok();
    order(client, "extend", json!({"expires_in": 1})).await.ok();
    let has_expired =
        async || client.get("/v1/orders/44/holds").await.ok()["items"][0]["state"] == "expired";
    testkit::eventually(has_expired).await;
    for answer in [
        order(client, "unlock", json!({})).await,
        client
            .change(2, "unlock", json!({"quantity": 2, "order_id": "44"}))
            .await,
    ] {
        answer.is_problem(409, "hold_expired");
        assert_eq!(answer.body["variant_id"], 2);
        assert!(
            answer.body["detail"]
                .as_str()
                .unwrap()
                .contains("already been freed"),
            "{answer:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_openapi_examples_lock_extend_and_reserve_an_order() {
    let running = shop().await;
    let description = running.client.get("/openapi.json").await.ok();
    let schemas = &description["components"]["schemas"];
    assert!(
        schemas["Operation"]["enum"]
            .as_array()
            .unwrap()
            .contains(&json!("remove"))
    );
    for (verb, body) in [
        ("lock", "OrderLock"),
        ("extend", "OrderExtension"),
        ("reserve", "OrderMove"),
    ] {
        let route = &description["paths"][format!("/v1/orders/{{order_id}}/{verb}")]["post"];
        assert!(route["summary"].is_string(), "{route}");
        order(&running.client, verb, schemas[body]["example"].clone())
            .await
            .ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn available_in_an_insufficient_stock_error_excludes_the_units_to_keep() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    for quantity in [4, 6] {
        let line = json!({"variant_id": 1, "quantity": quantity, "keep": 2});
        let mut operation = line.clone();
        operation["operation"] = json!("lock");
        for (path, body) in [
            ("orders/1/lock", json!({"lines": [line]})),
            ("orders/1/lock", json!({"lines": [line], "replace": true})),
            ("operations", json!({"operations": [operation]})),
            ("stocks/1/0/lock", json!({"quantity": quantity, "keep": 2})),
        ] {
            let answer = client.post(&format!("/v1/{path}"), body).await;
            answer.is_problem(409, "insufficient_stock");
            assert_eq!(answer.body["available"], 3, "{path}: {answer:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_return_for_an_unknown_order_advises_add_instead_of_a_lock() {
    let running = shop().await;
    let lines = json!({"lines": [{"sku": "MUG", "quantity": 1}]});
    let answer = order(&running.client, "return", lines).await;
    answer.is_problem(409, "hold_not_found");
    let detail = answer.body["detail"].as_str().unwrap();
    assert!(
        detail.contains("use `add`") && !detail.contains("lock"),
        "{detail}"
    );
}
