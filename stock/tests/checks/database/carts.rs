//! `replace` and `cancel`: simultaneous requests, the size of the log, and the calls of the
//! library.

use std::assert_matches;
use std::time::{Duration, SystemTime};

use futures_util::future::join_all;
use macro_rules_attribute::apply;
use serde_json::{Value, json};
use stock::internals::store::PruningPage;
use stock::{Line, NewRecord, RecordName, ShortLine, Sku};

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
            assert_matches!(held[..], [(variant, units)] if variant == units, "{state}: {held:?}");
        }
    }
}

#[apply(on_every_database)]
async fn the_library_replaces_carts_cancels_orders_and_reports_expired_lines(backend: &Backend) {
    let inventory = open(backend).await;
    let records = ["A", "B"].map(|sku| NewRecord::new(sku, 2).product(7));
    let a = inventory.create_all(records).await.unwrap()[0].record.key;
    let order = inventory.order("1");
    let hour = Duration::from_hours(1);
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
async fn a_cart_that_grows_to_a_hundred_lines_writes_at_most_two_hundred_entries(
    backend: &Backend,
) {
    let inventory = open(backend).await;
    let skus = Vec::from_iter((0..100).map(|number| format!("SKU-{number}")));
    let records = skus.iter().map(|sku| NewRecord::new(sku.as_str(), 5));
    inventory.create_all(records).await.unwrap();
    let (order, hour) = (inventory.order("1"), Duration::from_hours(1));
    let began = SystemTime::now();
    for count in 1..=skus.len() {
        let lines = skus[..count].iter().map(|sku| (sku.as_str(), 2));
        let answer = order.lock(lines).replace().expires_in(hour).await.unwrap();
        let locked = answer.records.iter().map(stock::StockRecord::locked);
        assert_eq!(Vec::from_iter(locked), vec![2; count]);
    }
    let entries = "SELECT COUNT(*) FROM product_stock_logs WHERE order_id = '1'";
    assert_eq!(backend.run_sql(entries).await, [Some(199)]);

    let lines = order.status().await.unwrap().unwrap().lines;
    let expires_at = lines[0].expires_at.unwrap();
    assert!((began + hour..=SystemTime::now() + hour).contains(&expires_at));
    assert!(lines.iter().all(|line| line.expires_at == Some(expires_at)));
    assert_eq!(order.reserve().await.unwrap().records.len(), 100);
}

#[apply(on_every_database)]
async fn the_librarys_error_names_every_short_line_and_the_offered_cart_succeeds(
    backend: &Backend,
) {
    let inventory = open(backend).await;
    let [a, b] = ["A", "B"].map(RecordName::sku);
    let unnamed = RecordName::variant(7).warehouse(2);
    let records = [(&a, 4), (&b, 5), (&unnamed, 1)];
    let records = records.map(|(name, units)| NewRecord::new(name.clone(), units));
    let created = inventory.create_all(records).await.unwrap();
    let key = |index: usize| created[index].record.key;
    let order = inventory.order("1");
    order.lock([("A", 3)]).await.unwrap();

    let mut cart = vec![(a.clone(), 5), (b, 5), (unnamed, 2), (a, 1)];
    let error = order.lock(cart.clone()).replace().await.unwrap_err();
    assert_eq!(
        (error.line(), error.sku(), error.available()),
        (Some(1), Some("A"), Some(4))
    );
    let fields = |short: &ShortLine| (short.line, short.key, short.sku.clone(), short.available);
    let sku = Sku::new("A").ok();
    assert_eq!(
        Vec::from_iter(error.short().iter().map(fields)),
        [
            (1, key(0), sku.clone(), 4),
            (3, key(2), None, 1),
            (4, key(0), sku, 0)
        ]
    );

    for short in error.short() {
        cart[short.line - 1].1 = short.available;
    }
    cart.retain(|(_, units)| *units > 0);
    let answer = order.lock(cart).replace().await.unwrap();
    assert!(answer.records.iter().all(|record| record.available() == 0));
}
