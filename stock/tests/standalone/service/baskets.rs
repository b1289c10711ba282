//! The lines of large baskets.

use serde_json::json;

use crate::support::service::Running;

#[tokio::test(flavor = "multi_thread")]
async fn every_rejection_of_a_basket_reports_the_failing_line() {
    let running = Running::start().await;
    let client = &running.client;
    let records = json!([{"sku": "A", "variant_id": 1, "stock": 1_000}, {"sku": "B", "variant_id": 2, "stock": 0}]);
    client
        .post("/v1/stocks", json!({"records": records}))
        .await
        .ok();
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
