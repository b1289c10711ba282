//! Operations, one or several, and their errors.

use reqwest::Method;
use serde_json::{Value, json};
use testkit::{PATIENCE, eventually};

use crate::support::backends::migrated;
use crate::support::service::{Answer, Client, Running, config, open};

#[tokio::test(flavor = "multi_thread")]
async fn each_operation_endpoint_updates_the_stock_levels_correctly() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 10).await;
    for (operation, quantity, levels) in [
        ("lock", 4, [10, 6, 4, 0]),
        ("unlock", 1, [10, 7, 3, 0]),
        ("reserve", 3, [10, 7, 0, 3]),
        ("release", 1, [10, 8, 0, 2]),
        ("deduct", 2, [8, 8, 0, 0]),
        ("add", 5, [13, 13, 0, 0]),
        ("reset", 0, [0, 0, 0, 0]),
    ] {
        let record = client
            .change(1, operation, json!({"quantity": quantity}))
            .await
            .ok();
        let found = ["stock", "available_stock", "locked_stock", "reserved_stock"]
            .map(|name| record[name].as_u64().unwrap());
        assert_eq!(found, levels, "{operation}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_rejected_operation_has_the_right_http_status_and_error_code() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    client
        .change(
            1,
            "lock",
            json!({"quantity": 1, "order_id": "held", "request_id": "first"}),
        )
        .await
        .ok();
    for (operation, body, status, code) in [
        ("lock", json!({"quantity": 5}), 409, "insufficient_stock"),
        ("unlock", json!({"quantity": 2}), 409, "insufficient_locked"),
        (
            "reserve",
            json!({"quantity": 2}),
            409,
            "insufficient_locked",
        ),
        (
            "release",
            json!({"quantity": 1}),
            409,
            "insufficient_reserved",
        ),
        (
            "deduct",
            json!({"quantity": 1}),
            409,
            "insufficient_reserved",
        ),
        (
            "add",
            json!({"quantity": 9_007_199_254_740_991_u64}),
            409,
            "overflow",
        ),
        ("reset", json!({"quantity": 0}), 409, "below_committed"),
        (
            "unlock",
            json!({"quantity": 1, "order_id": "other"}),
            409,
            "hold_not_found",
        ),
        (
            "unlock",
            json!({"quantity": 2, "order_id": "held"}),
            409,
            "hold_exceeded",
        ),
        (
            "lock",
            json!({"quantity": 2, "request_id": "first"}),
            409,
            "request_conflict",
        ),
        ("lock", json!({"quantity": 0}), 422, "invalid_quantity"),
        ("lock", json!({"quantity": -1}), 422, "invalid_quantity"),
        ("lock", json!({"quantity": 0.5}), 422, "invalid_quantity"),
        (
            "lock",
            json!({"quantity": 9_007_199_254_740_992_u64}),
            422,
            "invalid_quantity",
        ),
        ("steal", json!({"quantity": 1}), 422, "invalid_operation"),
        (
            "lock",
            json!({"quantity": 1, "request_id": ""}),
            422,
            "invalid_request",
        ),
        (
            "lock",
            json!({"quantity": 1, "request_id": "x".repeat(65)}),
            422,
            "invalid_request",
        ),
        (
            "lock",
            json!({"quantity": 1, "order_id": "ä"}),
            422,
            "invalid_request",
        ),
        (
            "lock",
            json!({"quantity": 1, "expires_in": 1}),
            422,
            "invalid_request",
        ),
        (
            "lock",
            json!({"quantity": 1, "order_id": "o", "expires_in": 0}),
            422,
            "invalid_request",
        ),
        ("lock", json!({"quantity": "one"}), 422, "invalid_request"),
        ("lock", json!({}), 422, "invalid_request"),
        (
            "lock",
            json!({"quantity": 1, "colour": "red"}),
            422,
            "invalid_request",
        ),
    ] {
        client
            .change(1, operation, body)
            .await
            .is_problem(status, code);
    }
    client
        .change(2, "lock", json!({"quantity": 1}))
        .await
        .is_problem(404, "not_found");
    assert_eq!(
        client.get("/v1/stocks/1/0").await.ok()["version"],
        1,
        "none of them changed anything"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_json_gets_400_and_a_wrong_content_type_gets_415() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    let send = async |kind: &str, body: &'static [u8]| {
        let request = client
            .ask(Method::POST, "/v1/stocks/1/0/lock")
            .header("content-type", kind)
            .body(body);
        let request = request.header("idempotency-key", "once");
        Answer::of(request.send().await.unwrap()).await
    };
    for unreadable in [&b"{"[..], b"", b"{\"quantity\": 1}}", b"\xff", b"nonsense"] {
        send("application/json", unreadable)
            .await
            .is_problem(400, "invalid_json");
    }
    send("text/plain", b"{\"quantity\": 1}")
        .await
        .is_problem(415, "unsupported_media_type");
    assert_eq!(
        send("application/json; charset=utf-8", b"{\"quantity\": 1}")
            .await
            .status,
        200
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retried_request_is_replayed_and_not_applied_again_after_a_restart() {
    let mut running = Running::start().await;
    running.client.make(1, 5).await;
    let body = json!({"quantity": 2, "request_id": "only-once", "order_id": "o", "expires_in": 60});
    let first = running.client.change(1, "lock", body.clone()).await;
    assert_eq!(first.headers["stock-request-id"], "only-once");
    assert_eq!(first.headers["stock-replayed"], "false");
    let first = first.ok();
    running
        .client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .ok();
    assert!(running.service.take().unwrap().close().await);
    assert!(running.instance.close(PATIENCE).await);

    let mut config = config(&[("DATABASE_URL", &running.database())]);
    config.bind = ([127, 0, 0, 1], 0).into();
    let (service, instance) = open(&config, stock::internals::instance::Mode::Service).await;
    let client = Client::new(service.url());
    let again = client.change(1, "lock", body).await;
    assert_eq!(again.headers["stock-replayed"], "true");
    assert_eq!(again.replayed(), first);
    assert_eq!(client.get("/v1/stocks/1/0").await.ok()["locked_stock"], 3);
    assert!(service.close().await && instance.close(PATIENCE).await);
}

/// Many clients repeat a request automatically after a 503. Without an id, this would be a second
/// change.
#[tokio::test(flavor = "multi_thread")]
async fn an_operation_needs_a_request_id_in_its_body_or_idempotency_key_header() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    let send = async |path: &str, body: Value, keys: &[&str]| {
        let request = client.ask(Method::POST, path).json(&body);
        let request = keys.iter().fold(request, |request, key| {
            request.header("idempotency-key", *key)
        });
        Answer::of(request.send().await.unwrap()).await
    };
    let (path, lock) = ("/v1/stocks/1/0/lock", json!({"quantity": 1}));
    let part = json!({"variant_id": 1, "warehouse_id": 0, "operation": "lock", "quantity": 1});
    send(path, lock.clone(), &[])
        .await
        .is_problem(422, "invalid_request");
    send("/v1/operations", json!({"operations": [part]}), &[])
        .await
        .is_problem(422, "invalid_request");
    let both = json!({"quantity": 1, "request_id": "a"});
    send(path, both.clone(), &["b"])
        .await
        .is_problem(422, "invalid_request");
    send(path, lock.clone(), &["a", "b"])
        .await
        .is_problem(422, "invalid_request");
    send(path, lock.clone(), &[""])
        .await
        .is_problem(422, "invalid_request");
    assert_eq!(
        client.get("/v1/stocks/1/0").await.ok()["version"],
        0,
        "none of them changed anything"
    );

    let first = send(path, lock, &["a"]).await;
    assert_eq!(
        (
            &first.headers["stock-request-id"],
            &first.headers["stock-replayed"]
        ),
        (&"a".parse().unwrap(), &"false".parse().unwrap())
    );
    for keys in [&[][..], &["a"]] {
        let again = send(path, both.clone(), keys).await;
        assert_eq!(again.headers["stock-replayed"], "true");
        assert_eq!(again.replayed(), first.body);
    }
    let log = client.get("/v1/stocks/1/0/logs").await.ok();
    assert_eq!(
        (
            log["items"].as_array().unwrap().len(),
            &log["items"][0]["request_id"]
        ),
        (2, &json!("a"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_of_operations_is_applied_atomically() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    client.make(2, 5).await;
    let part = |variant: u64, operation: &str, quantity: u64| json!({"variant_id": variant, "warehouse_id": 0, "operation": operation, "quantity": quantity, "order_id": "o"});
    let batch = json!({"request_id": "b", "operations": [part(2, "lock", 1), part(1, "lock", 2), part(2, "lock", 3)]});
    let done = client.post("/v1/operations", batch.clone()).await.ok();
    let locked =
        |answer: &Value, index: usize| answer["records"][index]["locked_stock"].as_u64().unwrap();
    assert_eq!(
        [locked(&done, 0), locked(&done, 1), locked(&done, 2)],
        [1, 2, 4]
    );
    assert_eq!(
        client.post("/v1/operations", batch).await.replayed(),
        done,
        "again is not twice"
    );
    let too_much = json!({"operations": [part(1, "lock", 1), part(2, "lock", 2)]});
    client
        .post("/v1/operations", too_much)
        .await
        .is_problem(409, "insufficient_stock");
    assert_eq!(
        client.get("/v1/stocks/1/0").await.ok()["locked_stock"],
        2,
        "the first half is undone"
    );
    for (operations, code) in [
        (json!([]), "invalid_request"),
        (json!([part(1, "steal", 1)]), "invalid_operation"),
        (json!([part(1, "lock", 0)]), "invalid_quantity"),
        (
            Value::Array(vec![part(1, "lock", 1); 1_001]),
            "invalid_request",
        ),
    ] {
        client
            .post("/v1/operations", json!({"operations": operations}))
            .await
            .is_problem(422, code);
    }
    let missing = json!({"operations": [part(1, "lock", 1), part(9, "lock", 1)]});
    client
        .post("/v1/operations", missing)
        .await
        .is_problem(404, "not_found");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_basket_reports_the_record_that_lacks_stock() {
    let running = Running::start().await;
    let client = &running.client;
    let part = |variant: u64| json!({"variant_id": variant, "warehouse_id": 0, "operation": "lock", "quantity": 3});
    for (variant, stock) in [(1, 5), (2, 2), (3, 5)] {
        client.make(variant, stock).await;
    }
    let refused = client
        .post(
            "/v1/operations",
            json!({"operations": [part(1), part(2), part(3)]}),
        )
        .await;
    refused.is_problem(409, "insufficient_stock");
    assert_eq!(
        (&refused.body["variant_id"], &refused.body["warehouse_id"]),
        (&json!(2), &json!(0)),
        "{refused:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_holds_of_an_order_are_listed_and_an_expired_hold_frees_its_units() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    client.make(2, 5).await;
    client
        .change(
            1,
            "lock",
            json!({"quantity": 2, "order_id": "o/1", "expires_in": 1}),
        )
        .await
        .ok();
    client
        .change(2, "lock", json!({"quantity": 1, "order_id": "o/1"}))
        .await
        .ok();
    let page = client.get("/v1/orders/o%2F1/holds?limit=1").await.ok();
    let hold = &page["items"][0];
    assert_eq!(
        (&hold["variant_id"], &hold["locked"], &hold["state"]),
        (&json!(2), &json!(1), &json!("open"))
    );
    assert_eq!(
        (&hold["expires_at"], &hold["order_id"]),
        (&json!(null), &json!("o/1"))
    );
    assert!(page["next_cursor"].is_u64());
    assert_eq!(
        client.get("/v1/orders/nobody/holds").await.ok()["items"],
        json!([])
    );
    client
        .get("/v1/orders/%20/holds")
        .await
        .is_problem(422, "invalid_request");
    eventually(async || client.get("/v1/stocks/1/0").await.ok()["locked_stock"] == 0).await;
    client
        .change(1, "reserve", json!({"quantity": 2, "order_id": "o/1"}))
        .await
        .is_problem(409, "hold_expired");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_lookup_succeeds_while_another_process_writes_to_sqlite() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 10).await;
    let order = json!({"request_id": "a", "quantity": 2, "order_id": "7"});
    client.change(1, "lock", order).await.ok();

    let other_process = migrated(&running.database()).await;
    let writing = other_process.begin().await.unwrap();
    let earlier = client.get("/v1/requests/a").await.ok();
    assert_eq!(earlier["holds"][0]["locked"], 2);
    writing.rollback().await;
}
