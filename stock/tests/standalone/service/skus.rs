//! SKUs, large ids, and the lines of baskets, over HTTP.

use serde_json::{Value, json};

use crate::support::service::{Client, Running};

async fn create(client: &Client, records: Value) -> Value {
    let created = client
        .post("/v1/stocks", json!({ "records": records }))
        .await;
    assert_eq!(created.status, 200, "{created:?}");
    created.body["records"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn records_are_created_locked_and_listed_by_sku_over_http() {
    let running = Running::start().await;
    let client = &running.client;
    let sku = "TEE M/ü&<b>";
    let records = json!([{"sku": sku, "stock": 10}, {"sku": sku, "warehouse_id": 3, "stock": "4"}]);
    let created = create(client, records.clone()).await;
    assert_eq!(create(client, records).await, created);
    assert_eq!(
        (&created[1]["sku"], &created[1]["stock"]),
        (&json!(sku), &json!(4))
    );
    let record = format!("/v1/stocks/{}/0", created[0]["variant_id"]);

    let line = json!({"sku": sku, "operation": "lock", "quantity": 2, "order_id": 42});
    let basket = json!({"request_id": "42-lock", "operations": [line]});
    let answer = client.post("/v1/operations", basket.clone()).await.ok();
    let locked = &answer["records"][0];
    assert_eq!(
        (&locked["sku"], &locked["available_stock"]),
        (&json!(sku), &json!(8))
    );
    assert_eq!(
        client.post("/v1/operations", basket).await.replayed(),
        answer
    );
    assert_eq!(client.get("/v1/requests/42-lock").await.replayed(), answer);

    for (list, count) in [
        ("/v1/stocks", 2),
        ("/v1/stocks?sku=TEE%20M/%C3%BC%26%3Cb%3E", 2),
        ("/v1/stocks?sku=TEE%20M/%C3%BC%26%3Cb%3E&warehouse_id=3", 1),
        ("/v1/stocks?sku=TEE", 0),
        ("/v1/stocks?warehouse_id=3", 1),
        ("/v1/stocks?available_below=9&warehouse_id=0", 1),
        (&format!("{record}/logs"), 2),
        (&format!("{record}/holds"), 1),
        ("/v1/orders/42/holds", 1),
        ("/v1/orders/42/holds?warehouse_id=3", 0),
        ("/v1/changes?after=0", 3),
    ] {
        let page = client.get(list).await.ok();
        let skus: Vec<_> = page["items"]
            .as_array()
            .unwrap()
            .iter()
            .map(|item| &item["sku"])
            .collect();
        assert_eq!(skus, vec![sku; count], "{list}");
    }
    client
        .get("/v1/stocks/9/0/holds")
        .await
        .is_problem(404, "not_found");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_sent_by_sku_and_retried_by_ids_is_replayed() {
    let running = Running::start().await;
    let client = &running.client;
    create(
        client,
        json!([{"sku": "TEE", "variant_id": 1, "stock": 10}]),
    )
    .await;
    let line = json!({"sku": "TEE", "operation": "lock", "quantity": "2", "order_id": 42});
    let basket = json!({"request_id": "once", "operations": [line]});
    client.post("/v1/operations", basket).await.ok();
    let by_ids = json!({"request_id": "once", "quantity": 2, "order_id": "42"});
    let again = client.change(1, "lock", by_ids).await.replayed();
    assert_eq!(
        (&again["locked_stock"], again.get("sku")),
        (&json!(2), None)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn snowflake_ids_come_back_as_exact_numbers() {
    let running = Running::start().await;
    let client = &running.client;
    let id = i64::MAX;
    let (path, text) = (format!("/v1/stocks/{id}/{id}"), id.to_string());
    client
        .put(&path, json!({"product_id": text, "stock": "5"}))
        .await
        .ok();
    let line = json!({"variant_id": text, "warehouse_id": id, "operation": "lock", "quantity": 1});
    client
        .post("/v1/operations", json!({"operations": [line]}))
        .await
        .ok();
    let listed = client
        .get(&format!("/v1/stocks?product_id={id}&warehouse_id={id}"))
        .await
        .ok();
    for record in [&client.get(&path).await.ok(), &listed["items"][0]] {
        for field in ["variant_id", "warehouse_id", "product_id"] {
            assert_eq!(record[field], id, "{field}");
        }
        assert_eq!(record["locked_stock"], 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_rejection_of_a_basket_reports_the_failing_line() {
    let running = Running::start().await;
    let client = &running.client;
    let records = json!([{"sku": "A", "variant_id": 1, "stock": 1_000}, {"sku": "B", "variant_id": 2, "stock": 0}]);
    create(client, records).await;
    let good = json!({"sku": "A", "operation": "lock", "quantity": 1});
    for (field, value, status, code, sku) in [
        ("quantity", json!(-2), 422, "invalid_quantity", Some("A")),
        ("quantity", json!(0), 422, "invalid_quantity", Some("A")),
        ("quantity", json!("two"), 422, "invalid_request", None),
        ("quantity", json!(302), 409, "insufficient_stock", Some("A")),
        (
            "operation",
            json!("steal"),
            422,
            "invalid_operation",
            Some("A"),
        ),
        (
            "operation",
            json!("deduct"),
            409,
            "insufficient_reserved",
            Some("A"),
        ),
        ("order_id", json!("ä"), 422, "invalid_request", Some("A")),
        ("order_id", json!(-1), 422, "invalid_request", None),
        ("expires_in", json!(60), 422, "invalid_request", Some("A")),
        ("version", json!(9), 409, "version_conflict", Some("A")),
        ("colour", json!("red"), 422, "invalid_request", None),
        ("variant_id", json!(1), 422, "invalid_request", None),
        (
            "warehouse_id",
            json!(1_u64 << 63),
            422,
            "invalid_request",
            None,
        ),
        ("warehouse_id", json!(9), 404, "not_found", Some("A")),
        ("sku", json!(null), 422, "invalid_request", None),
        ("sku", json!(" A"), 422, "invalid_request", None),
        ("sku", json!("C"), 404, "not_found", Some("C")),
        ("sku", json!("B"), 409, "insufficient_stock", Some("B")),
    ] {
        let mut lines = vec![good.clone(); 701];
        lines[699][field] = value;
        let refused = client
            .post("/v1/operations", json!({"operations": lines}))
            .await;
        refused.is_problem(status, code);
        let body = &refused.body;
        assert_eq!(
            (&body["line"], body["sku"].as_str()),
            (&json!(700), sku),
            "{body}"
        );
        assert!(
            body["detail"].as_str().unwrap().starts_with("line 700: "),
            "{body}"
        );
    }
    let single = client.change(2, "lock", json!({"quantity": 1})).await;
    assert_eq!((single.status, single.body.get("line")), (409, None));
    assert_eq!(client.get("/v1/stocks/1/0").await.ok()["version"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conflicting_record_creation_is_rejected_with_the_existing_values() {
    let running = Running::start().await;
    let client = &running.client;
    let known = create(client, json!([{"sku": "A", "variant_id": 1, "stock": 5}])).await;
    for (line, status, field, value) in [
        (
            json!({"sku": "A", "variant_id": 2, "stock": 5}),
            409,
            "/variant_id",
            json!(1),
        ),
        (
            json!({"sku": "B", "variant_id": 1, "stock": 5}),
            409,
            "/sku",
            json!("A"),
        ),
        (
            json!({"sku": "A", "stock": 6}),
            409,
            "/record/stock",
            json!(5),
        ),
        (json!({"stock": 6}), 422, "/code", json!("invalid_request")),
        (
            json!({"sku": "B", "stock": -1}),
            422,
            "/code",
            json!("invalid_quantity"),
        ),
    ] {
        let records = json!({"records": [{"sku": "NEW", "stock": 1}, line]});
        let refused = client.post("/v1/stocks", records).await;
        assert_eq!(
            (refused.status, &refused.body["line"]),
            (status, &json!(2)),
            "{refused:?}"
        );
        assert_eq!(refused.body.pointer(field), Some(&value), "{refused:?}");
    }
    assert_eq!(client.get("/v1/stocks").await.ok()["items"], known);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_used_request_id_is_a_conflict_also_with_an_unknown_sku() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    let first = json!({"request_id": "used", "quantity": 1});
    client.change(1, "lock", first).await.ok();
    for (id, status, code) in [("used", 409, "request_conflict"), ("new", 404, "not_found")] {
        let basket = json!({"request_id": id, "operations": [{"sku": "X", "operation": "add", "quantity": 1}]});
        client
            .post("/v1/operations", basket)
            .await
            .is_problem(status, code);
        let order = json!({"request_id": id, "lines": [{"sku": "X", "quantity": 1}]});
        client
            .post("/v1/orders/1/lock", order)
            .await
            .is_problem(status, code);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_stock_list_filters_by_up_to_a_hundred_skus_or_by_a_prefix() {
    let running = Running::start().await;
    let client = &running.client;
    let records = ["B&sku=A", "A", "A+ %"].map(|sku| json!({"sku": sku, "stock": 1}));
    create(client, records.into()).await;
    let hundred = "sku=A&".repeat(100);
    for (query, right) in [
        ("sku=A&limit=5&sku=B%26sku%3DA", &["B&sku=A", "A"][..]),
        (&hundred, &["A"]),
        ("sku_prefix=A", &["A", "A+ %"]),
        ("sku_prefix=A%2B+%25", &["A+ %"]),
    ] {
        let page = client.get(&format!("/v1/stocks?{query}")).await.ok();
        let items = page["items"].as_array().unwrap().iter();
        let skus: Vec<_> = items.map(|item| item["sku"].as_str().unwrap()).collect();
        assert_eq!(skus, right, "{query}");
    }
    for (query, cause) in [
        (&*format!("{hundred}sku=A"), "101 values"),
        ("sku=A&sku=", "is empty"),
        ("sku=A&sku_prefix=A", "only one of"),
        ("sku_prefix=", "1 to 128 bytes"),
        ("sku_prefix=A&sku_prefix=B", "duplicate"),
        ("sku_prefix=A&cursor=1", "another list"),
    ] {
        let refused = client.get(&format!("/v1/stocks?{query}")).await;
        refused.is_problem(422, "invalid_request");
        let detail = refused.body["detail"].as_str().unwrap();
        assert!(detail.contains(cause), "{detail}");
    }
}
