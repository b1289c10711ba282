//! A variant has one product, and the limits of customers follow it.

use std::time::Duration;

use macro_rules_attribute::apply;
use stock::{Error, Inventory, Line, RecordName};

use super::on_every_database;
use crate::support::backends::Backend;
use crate::support::files::Shop;
use crate::support::inventory::open;

const HOUR: Duration = Duration::from_secs(3_600);

/// Locks one unit under a limit.
async fn buy(
    inventory: &Inventory,
    order_id: &str,
    name: impl Into<RecordName>,
    limit: u64,
) -> Result<(), Error> {
    let lock = inventory
        .order(order_id)
        .lock([Line::new(name, 1).limit(limit)]);
    lock.customer("ann").expires_in(HOUR).await.map(drop)
}

#[track_caller]
fn assert_exceeds_limit<T: std::fmt::Debug>(outcome: Result<T, Error>) {
    let error = outcome.unwrap_err();
    assert_eq!(error.code(), "limit_exceeded");
    assert!(
        error.to_string().contains("of product 7, and the limit"),
        "{error}"
    );
}

#[apply(on_every_database)]
async fn a_record_in_a_new_warehouse_inherits_the_product_of_its_variant(backend: &Backend) {
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    let first = "sku,warehouse,product_id,qty\nM,0,7,5\nL,1,,5\nL,0,7,5\nS,0,,5\n";
    shop.apply(first).await.is_clean();
    // The records of `S` disagree from here on.
    shop.apply("sku,warehouse,qty\nS,2,5\n").await.is_clean();
    let disagree = "UPDATE product_stocks SET product_id = 7 WHERE warehouse_id = 2";
    backend.run_sql(disagree).await;
    shop.apply("sku,warehouse,qty\nM,1,5\nS,1,5\n")
        .await
        .is_clean();
    let inventory = open(backend).await;
    let at = |sku: &str, warehouse_id| RecordName::sku(sku).warehouse(warehouse_id);
    inventory.create(at("M", 2), 5).await.unwrap();

    buy(&inventory, "1", "M", 1).await.unwrap();
    for name in [at("M", 1), at("M", 2), at("L", 1), at("S", 1)] {
        assert_exceeds_limit(buy(&inventory, "2", name, 1).await);
    }
}

#[apply(on_every_database)]
async fn purchases_and_limits_follow_a_variant_to_its_new_product(backend: &Backend) {
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,warehouse,qty\nM,0,5\nL,0,5\nL,1,5\n").await;
    let inventory = open(backend).await;
    buy(&inventory, "late", "M", 1).await.unwrap();
    backend
        .run_sql("UPDATE stock_holds SET expires_at = created_at")
        .await;
    let locked = "SELECT MAX(locked_stock) FROM product_stocks";
    let has_expired = async || backend.run_sql(locked).await == [Some(0)];
    testkit::eventually(has_expired).await;
    buy(&inventory, "open", "M", 9).await.unwrap();
    buy(&inventory, "open", "L", 3).await.unwrap();

    let said = shop
        .apply_with("sku,product_id\nM,7\nL,7\n", &["--regroup"])
        .await;
    said.is(0, "0 created, 0 reset, 0 unchanged, 2 regrouped");
    let elsewhere = RecordName::sku("L").warehouse(1);
    assert_exceeds_limit(buy(&inventory, "new", elsewhere, 2).await);
    assert_exceeds_limit(inventory.order("late").reserve().lines([("M", 1)]).await);
    let order = inventory.order("open");
    assert_exceeds_limit(order.lock([("M", 2)]).await);
    order.lock([("M", 1)]).await.unwrap();
    order.reserve().await.unwrap();

    let key = inventory.key("M").await.unwrap();
    let audit = stock::internals::store::audit(&backend.store, key)
        .await
        .unwrap();
    audit.unwrap().reconcile().unwrap();
}
