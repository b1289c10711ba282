//! A shop goes on where it was.

use macro_rules_attribute::apply;
use serde_json::{Value, json};
use testkit::SqlDatabase;

use super::into_every_server;
use super::shop::{SKUS, Shop, column, place, stop};
use crate::support::changes::{after, changes};
use crate::support::command::run;
use crate::support::service::Client;

/// The tables that describe a deployment.
const NOT_COPIED: [&str; 5] = [
    "stock_migrations",
    "stock_facts",
    "stock_feed",
    "stock_instances",
    "stock_lock_nodes",
];

/// All that clients can read of the shop.
async fn readable(client: &Client) -> Vec<Value> {
    let mut bodies = Vec::new();
    for path in [
        "/v1/stocks?limit=1000",
        "/v1/orders/open/holds",
        "/v1/orders/paid/holds",
        "/v1/requests/write-off",
        "/v1/changes?after=0",
        "/v1/changes?after=2000",
        "/v1/changes",
    ] {
        bodies.push(client.get(path).await.ok());
    }
    bodies
}

async fn pay(client: &Client, order: &str) -> Value {
    let payment = json!({"request_id": format!("{order}-payment")});
    let path = format!("/v1/orders/{order}/reserve");
    client.post(&path, payment).await.ok()
}

async fn write_off(client: &Client) -> Value {
    let body = json!({"request_id": "write-off", "quantity": 1, "reason": "zerbrochen 💥", "reference": "№ 7"});
    client
        .change(i64::MAX.cast_unsigned(), "remove", body)
        .await
        .ok()
}

/// Creates more records than fit into two batches, and one with the largest id.
async fn add_catalogue(client: &Client) {
    for page in 0..3 {
        let record = |number| json!({"sku": format!("Ü-{number}-{page}"), "stock": number});
        let records: Vec<_> = (0..700).map(record).collect();
        let records = json!({"records": records});
        client.post("/v1/stocks", records).await.ok();
    }
    client.make(i64::MAX.cast_unsigned(), 5).await;
}

#[apply(into_every_server)]
async fn open_orders_retries_and_feed_cursors_still_work_after_a_database_copy(
    target: SqlDatabase,
) {
    let (shop, old) = Shop::open().await;
    add_catalogue(&old.client).await;
    let placed = place(&old.client, "open").await;
    place(&old.client, "paid").await;
    let paid = pay(&old.client, "paid").await;
    let written_off = write_off(&old.client).await;
    let cursor = after(&old.client.get("/v1/changes").await.ok());
    let before = readable(&old.client).await;
    stop(old).await;

    let said = shop.copy(&target).await;
    assert!(said.contains("product_stocks: 2109\n"), "{said}");
    assert_every_table_is_copied(&shop, &target).await;
    let new = shop.serve(&target).await;
    let client = &new.client;
    assert_eq!(readable(client).await, before);
    for (retry, first) in [
        (place(client, "open").await, placed),
        (pay(client, "paid").await, paid),
        (write_off(client).await, written_off),
    ] {
        assert_eq!(retry["replayed"], true, "{retry}");
        for (field, value) in first.as_object().unwrap() {
            assert_eq!(&retry[field], value, "{field}");
        }
    }
    let reused = json!({"request_id": "write-off"});
    let reused = client.post("/v1/orders/open/unlock", reused).await;
    reused.is_problem(409, "request_conflict");

    let payment = pay(client, "open").await;
    let records = payment["records"].as_array().unwrap();
    assert_eq!(records.len(), SKUS.len());
    assert!(records.iter().all(|record| record["reserved_stock"] == 4));
    let news = client.get(&cursor).await.ok();
    assert_eq!(changes(&news).len(), SKUS.len(), "{news}");
}

#[apply(into_every_server)]
async fn a_database_copy_transfers_long_texts_exact_timestamps_and_composite_keys(
    target: SqlDatabase,
) {
    let shop = Shop::closed().await;
    let rows = "
        WITH RECURSIVE numbers (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM numbers WHERE n < 2099)
            INSERT INTO stock_customer_orders (order_id, position, customer)
            SELECT 'order-' || (n / 7), n % 7, 'c' FROM numbers;
        INSERT INTO product_stock_logs (stock_id, variant_id, warehouse_id, request_id, position, action, quantity,
                before_stock, before_available, before_locked, before_reserved,
                after_stock, after_available, after_locked, after_reserved, version, lost_lines)
            SELECT 99, 99, 0, order_id, 0, 'add', 0, 0, 0, 0, 0, 0, 0, 0, 0, rowid, hex(zeroblob(30000))
            FROM stock_customer_orders WHERE position = 0;
        UPDATE product_stocks SET updated_at = '2026-01-31 12:00:00.123456'";
    shop.by_hand(rows).await;
    shop.copy(&target).await;
    assert_every_table_is_copied(&shop, &target).await;
    let time = "SELECT DISTINCT CAST(updated_at AS CHAR) FROM product_stocks";
    assert_eq!(column(&target, time).await, ["2026-01-31 12:00:00.123456"]);
}

/// Fails if a migration adds a table or a column that the copy leaves out.
async fn assert_every_table_is_copied(shop: &Shop, target: &SqlDatabase) {
    let mut tables = column(target, "SHOW TABLES").await;
    tables.retain(|table| !NOT_COPIED.contains(&table.as_str()));
    for table in tables {
        let count = format!("SELECT CAST(COUNT(*) AS CHAR) FROM {table}");
        let rows = shop.by_hand(&count).await;
        assert_eq!(column(target, &count).await, rows, "{table}");
        let in_file = format!(
            "SELECT name || IIF(name GLOB '*_at', ' is a time', '') FROM pragma_table_info('{table}')"
        );
        let on_server = format!(
            "SELECT CONCAT(column_name, IF(data_type = 'datetime', ' is a time', '')) \
             FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = '{table}'"
        );
        let mut in_file = shop.by_hand(&in_file).await;
        let mut on_server = column(target, &on_server).await;
        in_file.sort();
        on_server.sort();
        assert_eq!(on_server, in_file, "{table}");
    }
    let lock_nodes = column(target, "SELECT nodes FROM stock_lock_nodes").await;
    assert_eq!(lock_nodes, [""; 0], "the instances may use any lock nodes");
}

#[apply(into_every_server)]
async fn after_copying_a_fully_pruned_log_only_caught_up_feed_consumers_continue(
    target: SqlDatabase,
) {
    let shop = Shop::closed().await;
    let pruned = run(&shop.0, &["logs", "prune", "--before", "0s"], &[]).await;
    assert!(pruned.stdout.starts_with(b"8 log entries"), "{pruned:?}");
    shop.copy(&target).await;

    let new = shop.serve(&target).await;
    place(&new.client, "new").await;
    let news = new.client.get("/v1/changes?after=8").await.ok();
    assert_eq!(changes(&news).len(), SKUS.len(), "{news}");
    let behind = new.client.get("/v1/changes?after=7").await;
    behind.is_problem(410, "changes_pruned");
}

#[apply(into_every_server)]
async fn after_copying_a_log_with_gaps_only_feed_cursors_before_a_gap_get_410(target: SqlDatabase) {
    let shop = Shop::closed().await;
    shop.by_hand("DELETE FROM product_stock_logs WHERE id IN (1, 5)")
        .await;
    shop.copy(&target).await;

    let new = shop.serve(&target).await;
    let behind = new.client.get("/v1/changes?after=4").await;
    behind.is_problem(410, "changes_pruned");
    let rest = new.client.get("/v1/changes?after=5").await.ok();
    assert_eq!(changes(&rest).len(), 3, "{rest}");
}
