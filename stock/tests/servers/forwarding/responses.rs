//! Clients cannot tell whether their request was forwarded.

use serde_json::{Value, json};
use testkit::eventually;

use crate::support::service::Client;
use crate::support::shop::{Instance, RECEIVED, SENT, Shop, figure, keep_hot};

/// How many transactions of an instance have changed stock.
const WRITTEN: &str = r#"stock_batch_requests_count{repository="redlock"}"#;

/// Requests for every route that changes stock, each with the status that it gets. `hot` is in all
/// of them, and has 20 units in warehouse 0 and 5 in warehouse 1. The next variant has 5. The order
/// `lost` has lost 3 units.
fn script(hot: u64) -> Vec<(String, Value, u16)> {
    let cold = hot + 1;
    let record = |operation: &str| format!("/v1/stocks/{hot}/0/{operation}");
    let order = |name: &str, verb: &str| format!("/v1/orders/{hot}{name}/{verb}");
    let basket = || "/v1/operations".to_owned();
    let units = |quantity: u64| json!({"quantity": quantity});
    let held = |quantity: u64| json!({"quantity": quantity, "order_id": format!("{hot}single")});
    let lines = |of_hot: u64, of_cold: u64| {
        json!([{"variant_id": hot, "quantity": of_hot, "operation": "lock"},
            {"sku": format!("cold-{cold}"), "quantity": of_cold, "operation": "lock"}])
    };
    let cart = |of_hot: u64, of_cold: u64| {
        json!({"expires_in": 900, "reference": "cart ü", "lines": [
            {"variant_id": hot, "quantity": of_hot}, {"sku": format!("cold-{cold}"), "quantity": of_cold}]})
    };
    let spread = |quantity: u64| json!({"lines": [{"variant_id": hot, "warehouse_ids": [1, 0], "quantity": quantity, "keep": 4}]});
    let part = |quantity: u64| json!({"lines": [{"variant_id": hot, "quantity": quantity}]});
    let limited = |quantity: u64| json!({"customer": format!("ann-{hot}"), "lines": [{"variant_id": hot, "quantity": quantity, "limit": 4}]});
    let replaced = |mut body: Value| {
        body["replace"] = json!(true);
        body
    };
    vec![
        (record("lock"), units(3), 200),
        (record("lock"), units(18), 409),
        (record("lock"), json!({"quantity": 2, "keep": 16}), 409),
        (record("unlock"), units(1), 200),
        (record("unlock"), units(9), 409),
        (record("reserve"), units(2), 200),
        (record("release"), units(1), 200),
        (record("deduct"), units(1), 200),
        (record("deduct"), units(1), 409),
        (
            record("add"),
            json!({"quantity": 4, "reason": "delivery 📦", "reference": "a\"b\\c"}),
            200,
        ),
        (record("remove"), units(2), 200),
        (record("remove"), units(99), 409),
        (
            record("reset"),
            json!({"quantity": 20, "expected_stock": 21}),
            200,
        ),
        (
            record("reset"),
            json!({"quantity": 20, "expected_stock": 21}),
            409,
        ),
        (record("add"), json!({"quantity": 1, "version": 1}), 409),
        (record("add"), units(0), 422),
        (record("lock"), held(2), 200),
        (record("reserve"), held(3), 409),
        (record("unlock"), held(2), 200),
        (basket(), json!({"operations": lines(1, 1)}), 200),
        (basket(), json!({"operations": lines(1, 9)}), 409),
        (basket(), json!({"operations": lines(99, 1)}), 409),
        (order("a", "lock"), cart(2, 1), 200),
        (order("a", "lock"), cart(1, 9), 409),
        (order("a", "lock"), cart(99, 9), 409),
        (order("a", "extend"), json!({"expires_in": 60}), 200),
        (order("a", "deduct"), json!({}), 409),
        (order("a", "reserve"), json!({"reason": "paid"}), 200),
        (order("a", "deduct"), json!({}), 200),
        (order("b", "lock"), spread(2), 200),
        (order("b", "lock"), spread(50), 409),
        (order("b", "reserve"), json!({}), 200),
        (order("b", "release"), json!({}), 200),
        (order("c", "lock"), cart(1, 1), 200),
        (order("c", "unlock"), json!({}), 200),
        (order("c", "unlock"), json!({}), 409),
        (order("d", "lock"), limited(4), 200),
        (order("e", "lock"), limited(1), 409),
        (order("d", "unlock"), part(1), 200),
        (order("d", "reserve"), part(3), 200),
        (order("d", "release"), part(1), 200),
        (order("d", "deduct"), part(2), 200),
        (order("d", "return"), part(3), 409),
        (order("d", "return"), part(1), 200),
        (order("f", "lock"), replaced(part(2)), 200),
        (order("f", "lock"), replaced(cart(1, 1)), 200),
        (order("f", "lock"), replaced(cart(2, 1)), 200),
        (order("f", "lock"), replaced(part(99)), 409),
        (order("f", "lock"), replaced(cart(99, 9)), 409),
        (order("f", "lock"), replaced(spread(1)), 200),
        (order("f", "cancel"), json!({"reason": "gone"}), 200),
        (order("f", "cancel"), json!({}), 200),
        (order("f", "reserve"), part(1), 409),
        (order("unknown", "cancel"), json!({}), 404),
        (order("lost", "lock"), part(1), 200),
        (order("lost", "reserve"), part(4), 409),
        (order("lost", "reserve"), part(3), 200),
    ]
}

async fn create(client: &Client, hot: u64) {
    let records = json!({"records": [
        {"variant_id": hot, "stock": 20},
        {"variant_id": hot, "warehouse_id": 1, "stock": 5},
        {"variant_id": hot + 1, "sku": format!("cold-{}", hot + 1), "stock": 5},
    ]});
    client.post("/v1/stocks", records).await.ok();
    let cart = json!({"request_id": format!("{hot}-cart"), "expires_in": 1, "lines": [{"variant_id": hot, "quantity": 3}]});
    let order = format!("/v1/orders/{hot}lost");
    client.post(&format!("{order}/lock"), cart).await.ok();
    let has_expired = async || client.get(&order).await.ok()["lines"][0]["expired"] == 3;
    eventually(has_expired).await;
}

/// Sends each request, its retry, and another request under its id. Returns the responses, and the
/// log of `hot`.
async fn play(client: &Client, hot: u64) -> Vec<Value> {
    let mut seen = Vec::new();
    for (number, (path, mut body, status)) in script(hot).into_iter().enumerate() {
        body["request_id"] = json!(format!("{hot}-{number}"));
        let other = json!({"request_id": body["request_id"], "quantity": 777});
        let first = response(client, &path, body.clone()).await;
        assert_eq!(first["status"], status, "{path} {body}: {first}");
        seen.push(first);
        seen.push(response(client, &path, body).await);
        seen.push(response(client, &format!("/v1/stocks/{hot}/0/lock"), other).await);
    }
    seen.push(client.get(&format!("/v1/stocks/{hot}/0")).await.ok());
    let mut log = client.get(&format!("/v1/stocks/{hot}/0/logs")).await.ok();
    // The creation and the expiry have ids that vary.
    let entries = log["items"].as_array_mut().unwrap();
    entries.truncate(entries.len() - 3);
    seen.push(without_times(log));
    seen
}

async fn response(client: &Client, path: &str, body: Value) -> Value {
    let mut answer = client.post(path, body).await;
    for name in ["date", "x-request-id", "content-length"] {
        answer.headers.remove(name);
    }
    let headers = format!("{:?}", answer.headers);
    json!({"status": answer.status, "headers": headers, "body": without_times(answer.body)})
}

/// Blanks times and fencing tokens.
fn without_times(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(without_times).collect(),
        Value::Object(fields) => {
            let blanked = fields.into_iter().map(|(name, value)| match &*name {
                "fence" => (name, Value::Null),
                "expires_at" | "created_at" => (name, json!(value.is_null())),
                _ => (name, without_times(value)),
            });
            blanked.collect()
        }
        other => other,
    }
}

/// Returns the instance that forwards the requests for a hot record, and its writer.
async fn sender_and_writer(instances: &[Instance; 2], hot: u64) -> [&Client; 2] {
    let resource = json!(format!("lock:product_stock:{hot}:0"));
    let forwards = async |instance: &Instance| {
        let room = instance.client.get("/v1/room").await.ok();
        let mut writers = room["writers"].as_array().unwrap().iter();
        writers.any(|writer| writer["resource"] == resource)
    };
    let [first, second] = instances;
    eventually(async || forwards(first).await || forwards(second).await).await;
    if forwards(first).await {
        [&first.client, &second.client]
    } else {
        [&second.client, &first.client]
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_request_gets_the_same_response_as_a_direct_one() {
    let (lone_shop, shop) = tokio::join!(Shop::open(), Shop::open());
    let alone = lone_shop.instance(&[]).await;
    let instances = [shop.instance(&[]).await, shop.instance(&[]).await];
    shop.registered(2).await;
    // On a busy machine the writer can change. Then some requests were not forwarded, and another
    // round is needed.
    for hot in (1..=10).map(|round| 10 * round) {
        create(&alone.client, hot).await;
        create(&instances[0].client, hot).await;
        let direct = play(&alone.client, hot).await;
        let has_two_short_lines = |seen: &Value| seen["body"]["short"][1]["line"] == 2;
        assert!(direct.iter().any(has_two_short_lines));

        let _buyers = instances.each_ref().map(|it| keep_hot(&it.client, hot));
        let [sender, writer] = sender_and_writer(&instances, hot).await;
        let written = figure(sender, WRITTEN).await;
        for (forwarded, direct) in play(sender, hot).await.iter().zip(&direct) {
            assert_eq!(forwarded, direct);
        }
        if figure(sender, WRITTEN).await == written {
            assert!(figure(sender, SENT).await > 0.0);
            assert!(figure(writer, RECEIVED).await > 0.0);
            return;
        }
    }
    panic!("the sender has written in each round");
}
