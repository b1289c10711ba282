//! `replace` and `/cancel`: simultaneous requests, retries, bad input, and the errors that a shop
//! acts on.

use std::time::{Duration, SystemTime};

use futures_util::future::join_all;
use macro_rules_attribute::apply;
use serde_json::{Value, json};
use stock::internals::store::PruningPage;
use stock::{Line, NewRecord, RecordName};

use super::on_every_database;
use super::orders::{expire_all, two_instances};
use crate::support::backends::Backend;
use crate::support::inventory::open;
use crate::support::service::Client;

fn cart(id: &str, lines: Value) -> Value {
    let mut body = json!({"request_id": id, "replace": true, "expires_in": 900});
    body["lines"] = lines;
    body
}

/// The variants of which an order has locked units, each with their number.
async fn locked(client: &Client, order: &str) -> Vec<(u64, u64)> {
    let order = client.get(&format!("/v1/orders/{order}")).await.ok();
    let units = |line: &Value| {
        (
            line["variant_id"].as_u64().unwrap(),
            line["locked"].as_u64().unwrap(),
        )
    };
    let lines = order["lines"].as_array().unwrap().iter().map(units);
    lines.filter(|(_, units)| *units > 0).collect()
}

#[apply(on_every_database)]
async fn concurrent_cart_replacements_with_different_articles_leave_exactly_one_cart(
    backend: &Backend,
) {
    let services = two_instances(backend).await;
    let clients = services.each_ref().map(|it| Client::new(it.url()));
    for variant in 1..=4 {
        clients[0].make(variant, 1_000).await;
    }
    for number in 0..15 {
        // The longest ids have a shortened name for their revisions.
        let order = format!("{number:0width$}", width = [2, 64][number % 2]);
        let path = format!("/v1/orders/{order}/lock");
        for state in ["new", "open", "cancelled"] {
            if state == "cancelled" {
                let cancel = json!({"request_id": format!("{number}-cancel")});
                clients[0]
                    .post(&format!("/v1/orders/{order}/cancel"), cancel)
                    .await
                    .ok();
            }
            let send = async |variant: u64| {
                let body = cart(
                    &format!("{number}-{state}-{variant}"),
                    json!([{"variant_id": variant, "quantity": variant}]),
                );
                let client = &clients[usize::from(variant.is_multiple_of(2))];
                while client.post(&path, body.clone()).await.status == 503 {}
                client.post(&path, body).await.replayed();
            };
            join_all((1..=4).map(send)).await;
            let held = locked(&clients[0], &order).await;
            assert!(
                matches!(held[..], [(variant, units)] if variant == units),
                "{state}: {held:?}"
            );
        }
    }
}

#[apply(on_every_database)]
async fn a_rejected_payment_reports_whether_the_order_was_paid_expired_or_cancelled(
    backend: &Backend,
) {
    let [service, _] = two_instances(backend).await;
    let client = Client::new(service.url());
    client.make(1, 3).await;
    let units = |quantity: u64| json!([{"variant_id": 1, "quantity": quantity}]);
    let post =
        async |path: &str, body: Value| client.post(&format!("/v1/orders/{path}"), body).await;
    let pay = async |order: &str, id: &str| {
        post(
            &format!("{order}/reserve"),
            json!({"request_id": id, "lines": units(1)}),
        )
        .await
    };
    let totals = |reserved: u64, refunded: u64, expired: u64| json!({"locked": 0, "reserved": reserved, "shipped": 0, "cancelled": 0, "refunded": refunded, "expired": expired, "returned": 0});

    post("late/lock", cart("late-1", units(1))).await.ok();
    expire_all(backend).await;
    post("paid/lock", cart("paid-1", units(1))).await.ok();
    pay("paid", "paid").await.ok();
    assert_eq!(pay("paid", "again").await.body["order"], totals(1, 0, 0));

    post("other/lock", cart("other-1", units(2))).await.ok();
    let too_many = post("other/lock", cart("other-2", units(3))).await;
    too_many.is_problem(409, "insufficient_stock");
    assert_eq!(too_many.body["available"], 2, "its own units count");
    let sold_out = pay("late", "late").await;
    sold_out.is_problem(409, "insufficient_stock");
    assert_eq!(sold_out.body["available"], 0);
    assert_eq!(sold_out.body["order"], totals(0, 0, 1));

    // A unit comes back, and both notices are delivered again.
    for order in ["late", "paid"] {
        post(
            &format!("{order}/cancel"),
            json!({"request_id": format!("{order}-cancel")}),
        )
        .await
        .ok();
    }
    assert_eq!(pay("late", "late").await.body["order"], totals(0, 0, 1));
    assert_eq!(pay("paid", "again").await.body["order"], totals(0, 1, 0));
    assert_eq!(
        pay("unknown", "unknown").await.body["order"],
        totals(0, 0, 0)
    );
}

#[apply(on_every_database)]
async fn bad_carts_are_rejected_with_their_line_and_change_nothing(backend: &Backend) {
    let [service, _] = two_instances(backend).await;
    let client = Client::new(service.url());
    client.make(1, 10).await;
    let good = json!({"variant_id": 1, "quantity": 1});
    let mut first = cart("first", json!([{"variant_id": 1, "quantity": 2}]));
    first["customer"] = json!(17);
    client.post("/v1/orders/1/lock", first).await.ok();
    assert_eq!(client.get("/v1/orders/1").await.ok()["customer"], "17");
    for (line, status) in [
        (json!({"variant_id": 1, "quantity": 0}), 422),
        (
            json!({"variant_id": 1, "quantity": 1, "warehouse_ids": []}),
            422,
        ),
        (json!({"variant_id": 2, "quantity": 1}), 404),
        (json!({"sku": "UNKNOWN", "quantity": 1}), 404),
        (json!({"variant_id": 1, "quantity": 10}), 409),
        (json!({"variant_id": 1, "quantity": 2, "keep": 8}), 409),
        (json!({"variant_id": 1, "quantity": 1, "limit": 1}), 409),
    ] {
        let mut bad = cart("bad", json!([good, line]));
        bad["customer"] = json!(17);
        let answer = client.post("/v1/orders/1/lock", bad).await;
        assert_eq!(
            (answer.status, &answer.body["line"]),
            (status, &json!(2)),
            "{answer:?}"
        );
    }
    for (path, body, advice) in [
        ("1/lock", cart("empty", json!([])), "unlock the order"),
        (
            "1/lock",
            json!({"request_id": "first", "lines": [good]}),
            "`replace`",
        ),
        (
            "1/cancel",
            json!({"request_id": "part", "lines": [good]}),
            "lines",
        ),
        ("1/reserve", cart("pay", json!([good])), "unknown field"),
        ("2/cancel", json!({"request_id": "unknown"}), "never locked"),
    ] {
        let answer = client.post(&format!("/v1/orders/{path}"), body).await;
        let detail = answer.body["detail"].as_str().unwrap();
        assert!(
            answer.status / 100 == 4 && detail.contains(advice),
            "{answer:?}"
        );
    }
    assert_eq!(client.get("/v1/stocks/1/0").await.ok()["version"], 1);
}

#[apply(on_every_database)]
async fn the_library_replaces_carts_cancels_orders_and_reports_expired_lines(backend: &Backend) {
    let inventory = open(backend).await;
    let records = ["A", "B"].map(|sku| NewRecord::new(sku, 2).product(7));
    let a = inventory.create_all(records).await.unwrap()[0].record.key;
    let order = inventory.order("1");
    let hour = Duration::from_secs(3_600);
    order.lock([("A", 2)]).expires_in(hour).await.unwrap();
    expire_all(backend).await;
    let expired = order.lock([("B", 1)]).await.unwrap().expired;
    assert_eq!(
        Vec::from_iter(expired.iter().map(|it| (it.key, it.quantity))),
        [(a, Some(2))]
    );

    // The order gets a customer, who swaps the size under a limit of one.
    let one = |sku: &str| {
        order
            .lock([Line::new(sku, 1).limit(1)])
            .replace()
            .customer("ann")
    };
    one("B").await.unwrap();
    one("A").await.unwrap();
    let error = order.lock([("A", 3)]).replace().await.unwrap_err();
    assert_eq!(error.available(), Some(2));

    order.cancel().request_id("cancel").await.unwrap();
    let error = order.reserve().lines([("A", 1)]).await.unwrap_err();
    assert_eq!(
        error.order().map(|it| (it.reserved, it.cancelled)),
        Some((0, Some(2)))
    );
    order.cancel().request_id("nothing-left").await.unwrap();
    one("B").await.unwrap();
    for id in ["cancel", "nothing-left"] {
        assert!(order.cancel().request_id(id).await.unwrap().replayed);
    }
    assert_eq!(inventory.get("B").await.unwrap().available(), 1);

    order.cancel().await.unwrap();
    let later = SystemTime::now() + hour;
    backend
        .store
        .prune_holds(later, PruningPage::fixed(100), |_| {})
        .await
        .unwrap();
    assert_eq!(
        backend
            .run_sql("SELECT COUNT(*) FROM stock_customer_orders")
            .await,
        [Some(0)]
    );
}

#[apply(on_every_database)]
async fn a_late_payment_of_one_line_reserves_its_expired_holds_in_two_warehouses(
    backend: &Backend,
) {
    let inventory = open(backend).await;
    let record = |warehouse: u64| RecordName::sku("A").warehouse(warehouse);
    inventory
        .create_all([0, 1].map(|it| (record(it), 1)))
        .await
        .unwrap();
    let order = inventory.order("1");
    let line = |quantity| Line::new("A", quantity).warehouses([0, 1]);
    order
        .lock([line(1), line(1)])
        .expires_in(Duration::from_secs(900))
        .await
        .unwrap();
    expire_all(backend).await;
    order.reserve().lines([line(2)]).await.unwrap();
    for warehouse in [0, 1] {
        assert_eq!(
            inventory
                .get(record(warehouse))
                .await
                .unwrap()
                .levels
                .reserved(),
            1
        );
    }
}

#[apply(on_every_database)]
async fn adding_a_customer_to_an_order_paid_late_in_another_warehouse_is_rejected(
    backend: &Backend,
) {
    let inventory = open(backend).await;
    let record = |warehouse: u64| RecordName::sku("A").warehouse(warehouse);
    let records = [0, 1].map(|it| (record(it), 5));
    inventory.create_all(records).await.unwrap();
    let order = inventory.order("1");
    let cart = || order.lock([("A", 1)]).replace();
    cart().expires_in(Duration::from_secs(900)).await.unwrap();
    expire_all(backend).await;
    let elsewhere = Line::new("A", 1).warehouses([1]);
    order.reserve().lines([elsewhere]).await.unwrap();
    let error = cart().customer("c17").await.unwrap_err();
    assert_eq!(error.code(), "invalid_request", "paid: {error}");
    order.deduct().await.unwrap();
    let error = cart().customer("c17").await.unwrap_err();
    assert_eq!(error.code(), "invalid_request", "shipped: {error}");
}

#[apply(on_every_database)]
async fn cancelling_a_large_order_also_blocks_late_payment_of_its_expired_units(backend: &Backend) {
    let inventory = open(backend).await;
    let lines = Vec::from_iter((0..300).map(|number| (format!("SKU-{number}"), 1)));
    inventory.create_all(lines.clone()).await.unwrap();
    let order = inventory.order("1");
    order
        .lock(lines[1..].to_vec())
        .expires_in(Duration::from_secs(900))
        .await
        .unwrap();
    expire_all(backend).await;
    // After this lock the other holds are neither open nor marked as expired.
    order.lock(lines[..1].to_vec()).await.unwrap();
    order.cancel().await.unwrap();
    let error = order
        .reserve()
        .lines(lines[150..151].to_vec())
        .await
        .unwrap_err();
    assert_eq!(error.code().status(), 409);
}
