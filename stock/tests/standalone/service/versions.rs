//! Changes with an expected version, and repeated requests.

use serde_json::json;
use testkit::eventually;

use crate::support::service::Running;

/// Units that are sold during a stock-take must not come back with its result.
#[tokio::test(flavor = "multi_thread")]
async fn a_reset_with_an_outdated_version_or_expected_stock_is_rejected() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 100).await;
    for operation in ["lock", "reserve", "deduct"] {
        client
            .change(1, operation, json!({"quantity": 5}))
            .await
            .ok();
    }
    for expected in [json!({"expected_stock": 100}), json!({"version": 0})] {
        let mut count = json!({"quantity": 95});
        count
            .as_object_mut()
            .unwrap()
            .extend(expected.as_object().unwrap().clone());
        let refused = client.change(1, "reset", count).await;
        refused.is_problem(409, "version_conflict");
        assert_eq!(refused.body["variant_id"], 1);
    }
    let count = json!({"quantity": 90, "expected_stock": 95, "version": 3, "request_id": "count"});
    assert_eq!(
        client.change(1, "reset", count.clone()).await.ok()["stock"],
        90
    );
    client.change(1, "add", json!({"quantity": 1})).await.ok();
    assert_eq!(
        client.change(1, "reset", count).await.replayed()["stock"],
        90,
        "the first answer again"
    );
    let misplaced = json!({"quantity": 1, "expected_stock": 91});
    client
        .change(1, "lock", misplaced)
        .await
        .is_problem(422, "invalid_request");
}

/// `version` is the version before the request, even if the request changes the record more than
/// once.
#[tokio::test(flavor = "multi_thread")]
async fn a_basket_with_one_outdated_record_version_is_rejected_as_a_whole() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 10).await;
    client.make(2, 10).await;
    let part = |variant: u64, version: u64| json!({"variant_id": variant, "warehouse_id": 0, "operation": "lock", "quantity": 1, "version": version});
    let basket = |versions: [u64; 3]| json!({"operations": [part(1, versions[0]), part(1, versions[1]), part(2, versions[2])]});
    client.post("/v1/operations", basket([0, 0, 0])).await.ok();
    let refused = client.post("/v1/operations", basket([2, 2, 0])).await;
    refused.is_problem(409, "version_conflict");
    assert_eq!(refused.body["variant_id"], 2);
    assert_eq!(
        client.get("/v1/stocks/1/0").await.ok()["locked_stock"],
        2,
        "nothing was done"
    );
}

/// A client that repeats its reservation must see whether it still has the units.
#[tokio::test(flavor = "multi_thread")]
async fn a_retried_lock_request_returns_the_current_state_of_its_hold() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    let lock = json!({"quantity": 2, "order_id": "42", "expires_in": 1, "request_id": "once"});
    let first = client.change(1, "lock", lock.clone()).await.ok();
    assert!(first.get("replayed").is_none(), "{first}");
    eventually(async || client.get("/v1/stocks/1/0").await.ok()["locked_stock"] == 0).await;
    let again = client.change(1, "lock", lock).await.ok();
    let hold = &again["holds"][0];
    assert_eq!(
        (&again["replayed"], &again["locked_stock"]),
        (&json!(true), &json!(2)),
        "{again}"
    );
    assert_eq!(
        (&hold["order_id"], &hold["state"], &hold["locked"]),
        (&json!("42"), &json!("expired"), &json!(0))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_outcome_of_a_request_can_be_looked_up_by_its_id() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    client
        .get("/v1/requests/basket")
        .await
        .is_problem(404, "not_found");
    let lock = |quantity: u64| json!({"variant_id": 1, "warehouse_id": 0, "operation": "lock", "quantity": quantity, "order_id": "o"});
    let basket = json!({"request_id": "basket", "operations": [lock(1), lock(2)]});
    let done = client.post("/v1/operations", basket).await.ok();
    let found = client.get("/v1/requests/basket").await;
    assert_eq!(found.body["holds"][0]["locked"], 3);
    assert_eq!(found.replayed(), done);
    client
        .get("/v1/requests/%20")
        .await
        .is_problem(422, "invalid_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn conflict_responses_tell_the_client_what_to_do() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 9).await;
    client
        .change(1, "lock", json!({"quantity": 2, "order_id": "42"}))
        .await
        .ok();
    client
        .change(1, "lock", json!({"quantity": 3, "order_id": "43"}))
        .await
        .ok();
    client
        .change(1, "reserve", json!({"quantity": 3, "order_id": "43"}))
        .await
        .ok();
    for (operation, body, says) in [
        (
            "deduct",
            json!({"quantity": 1, "order_id": "42"}),
            "order 42 has 0 reserved units (2 locked): reserve them first",
        ),
        (
            "release",
            json!({"quantity": 1, "order_id": "42"}),
            "(2 locked): unlock the locked ones",
        ),
        (
            "unlock",
            json!({"quantity": 1, "order_id": "43"}),
            "(3 reserved): release the reserved ones",
        ),
        (
            "unlock",
            json!({"quantity": 1, "order_id": "44"}),
            "lock some with this `order_id` first",
        ),
        (
            "unlock",
            json!({"quantity": 1}),
            "name the order in `order_id`",
        ),
        ("deduct", json!({"quantity": 4}), "reserve them first"),
        (
            "reset",
            json!({"quantity": 4}),
            "2 locked and 3 reserved: count those too",
        ),
        (
            "add",
            json!({"quantity": 1, "version": 7}),
            "the record has version 3, not 7: read it again",
        ),
    ] {
        let refused = client.change(1, operation, body).await;
        assert_eq!(refused.status, 409, "{refused:?}");
        assert!(
            refused.body["detail"].as_str().unwrap().contains(says),
            "{refused:?}"
        );
    }
}
