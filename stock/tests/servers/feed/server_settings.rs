//! The change feed on servers that skip numbers, refuse writes, or count the rows that are read.

use serde_json::json;
use testkit::SqlServer;

use crate::support::backends::Backend;
use crate::support::followed::{Followed, insert, versions, write_changes};

/// A server that numbers rows like the second of three nodes of a cluster.
async fn every_third_number() -> Backend {
    let server = SqlServer::builder()
        .arg("--auto-increment-increment=3")
        .arg("--auto-increment-offset=2");
    Backend::on(server.start().await.unwrap()).await
}

async fn commit_changes(backend: &Backend, changes: u32) {
    let mut transaction = backend.store.begin().await.unwrap();
    write_changes(&mut transaction, changes).await;
    transaction.commit().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_skips_auto_increment_ids_does_not_stall_the_feed() {
    let backend = every_third_number().await;
    let url = backend.url.clone();
    let mut shop = Followed::empty(backend, url).await;
    shop.path = shop.newest().await;
    shop.running.client.make(1, 5).await;
    let add = json!({"variant_id": 1, "warehouse_id": 0, "operation": "add", "quantity": 1});
    let basket = json!({"operations": vec![add; 300]});
    let client = shop.running.client.clone();
    client.post("/v1/operations", basket).await.ok();
    assert_eq!(shop.next_many(301).await, versions(1, 0..=300));
    shop.until_no_gap().await;

    let behind = shop.path.clone();
    shop.add(1).await;
    assert_eq!(shop.next().await, [(1, 301)]);
    assert_eq!(shop.prune_all().await, 302);
    shop.add(1).await;
    assert_eq!(shop.next().await, [(1, 302)]);
    client.get(&behind).await.is_problem(410, "changes_pruned");
}

/// A read-only server may be a replica, which cannot know whether the primary will fill a gap.
#[tokio::test(flavor = "multi_thread")]
async fn the_feed_works_on_a_read_only_database_but_closes_no_gaps() {
    let backend = every_third_number().await;
    // Root may write to a read-only server. An ordinary user may not.
    for sql in [
        "CREATE USER clerk@'%' IDENTIFIED BY 'hush'",
        "GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER ON *.* TO clerk@'%'",
    ] {
        backend.run_sql(sql).await;
    }
    let url = backend.url.replace("root@", "clerk:hush@");
    let mut shop = Followed::empty(backend, url).await;
    shop.running.client.make(1, 5).await;
    assert_eq!(shop.next().await, [(1, 0)]);
    shop.until_no_gap().await;

    shop.backend.run_sql("SET GLOBAL read_only = 1").await;
    let entries = Vec::from_iter((1..=400).map(|version| insert(1, version))).join(";");
    let replicated = format!("BEGIN; {entries}; COMMIT");
    shop.backend.run_sql(&replicated).await;
    assert_eq!(shop.next().await, versions(1, 1..=200));
    assert_eq!(shop.next().await, []);
    assert_eq!(shop.newest().await, shop.path);
    shop.backend.run_sql("SET GLOBAL read_only = 0").await;
    assert_eq!(shop.next_many(200).await, versions(1, 201..=400));
}

async fn rows_read(backend: &Backend) -> i64 {
    let sum = "SELECT CAST(SUM(VARIABLE_VALUE) AS SIGNED) FROM information_schema.GLOBAL_STATUS
        WHERE VARIABLE_NAME IN ('HANDLER_READ_NEXT', 'HANDLER_READ_PREV')";
    backend.run_sql(sum).await[0].unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn getting_the_first_feed_cursor_does_not_scan_the_log() {
    let mut shop = Followed::open(Backend::own_server().await).await;
    commit_changes(&shop.backend, 10_000).await;
    let stored = "SELECT 1 FROM stock_feed WHERE name = 'head' AND numbers = '10002'";
    let is_stored = async || !shop.backend.run_sql(stored).await.is_empty();
    testkit::eventually(is_stored).await;
    let before = rows_read(&shop.backend).await;
    shop.path = shop.newest().await;
    assert_eq!(shop.numbers(), "10002");
    let read = rows_read(&shop.backend).await - before;
    assert!(read < 1_000, "{read} rows");
}

/// The log was written by an older version, or by a program without the service.
#[tokio::test(flavor = "multi_thread")]
async fn the_first_start_of_the_feed_does_not_scan_old_log_entries() {
    let backend = Backend::own_server().await;
    let old_entries = "INSERT INTO product_stock_logs (id, stock_id, variant_id, warehouse_id, request_id, position,
            action, quantity, before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, version, created_at)
        SELECT seq * 50, 9, 9, 0, seq, 0, 'reset', 0, 0, 0, 0, 0, 0, 0, 0, 0, seq, UTC_TIMESTAMP() - INTERVAL 1 DAY
        FROM seq_1_to_5000";
    backend.run_sql(old_entries).await;
    let (before, url) = (rows_read(&backend).await, backend.url.clone());
    let mut shop = Followed::empty(backend, url).await;
    shop.path = shop.newest().await;
    assert_eq!(shop.numbers(), "250000");
    let read = rows_read(&shop.backend).await - before;
    assert!(read < 1_000, "{read} rows");
}
