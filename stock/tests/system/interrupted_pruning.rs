//! A prune that is killed, or that runs out of disk space, leaves a consistent shop.

use std::time::Duration;

use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{ConnectOptions as _, Connection as _, Executor as _, MySqlConnection};
use testkit::eventually;
use tokio::process::Command;

use crate::support::backends::Backend;
use crate::support::files::Shop;
use crate::support::program::STOCK;

const PRUNE: [&str; 4] = ["logs", "prune", "--before", "0min"];

/// Returns a shop with 2,000 records, each of which has two log entries.
async fn shop_on(backend: &Backend) -> Shop {
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    for units in [5, 6] {
        let rows = String::from_iter((0..2_000).map(|number| format!("SKU-{number},{units}\n")));
        shop.apply(format!("sku,quantity\n{rows}")).await.is_clean();
    }
    shop
}

async fn entries(backend: &Backend) -> i64 {
    let count = backend.run_sql("SELECT COUNT(*) FROM product_stock_logs");
    count.await[0].unwrap()
}

/// Checks that a prune has stopped halfway, and that the shop is consistent both now and after
/// another one. The check must still notice an edit of any record.
async fn check_and_finish(shop: &Shop, backend: &Backend) {
    let left = entries(backend).await;
    assert!((1..4_000).contains(&left), "{left} entries are left");
    check_with_and_without_edit(shop, backend).await;
    shop.run(&PRUNE).await.is_clean();
    assert_eq!(entries(backend).await, 0);
    check_with_and_without_edit(shop, backend).await;
}

async fn check_with_and_without_edit(shop: &Shop, backend: &Backend) {
    let set_units = async |units: u64| {
        let edit = format!("UPDATE product_stocks SET stock = {units}, available_stock = {units}");
        backend.run_sql(&edit).await;
    };
    shop.run(&["check"]).await.is_clean();
    set_units(11).await;
    let said = shop.run(&["check"]).await;
    assert!(said.out.ends_with("records that differ: 2000\n"));
    set_units(6).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_check_passes_after_a_prune_on_sqlite_is_killed_in_a_transaction() {
    let backend = Backend::sqlite().await;
    let shop = shop_on(&backend).await;
    let endless = "CREATE TRIGGER endless BEFORE DELETE ON product_stock_logs WHEN old.id = 1900
        BEGIN SELECT SUM(a.id + b.id + c.id) FROM product_stocks AS a, product_stocks AS b, product_stocks AS c; END";
    backend.run_sql(endless).await;
    let mut prune = shop.spawn(&PRUNE);
    eventually(async || entries(&backend).await < 4_000).await;
    let options: SqliteConnectOptions = backend.url.parse().unwrap();
    let options = options.busy_timeout(Duration::from_millis(500));
    let is_writing = async || {
        let mut writer = options.connect().await.unwrap();
        writer.execute("BEGIN IMMEDIATE; ROLLBACK").await.is_err()
    };
    eventually(is_writing).await;
    prune.kill().await.unwrap();
    backend.run_sql("DROP TRIGGER endless").await;
    check_and_finish(&shop, &backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_check_passes_after_a_prune_on_mariadb_is_killed_in_a_transaction() {
    let backend = Backend::mariadb().await;
    let shop = shop_on(&backend).await;
    let mut stranger = MySqlConnection::connect(&backend.url).await.unwrap();
    let lock = "BEGIN; SELECT id FROM product_stock_logs ORDER BY id DESC LIMIT 1 FOR UPDATE";
    stranger.execute(lock).await.unwrap();
    let mut prune = shop.spawn(&PRUNE);
    let deleting = "SELECT id FROM information_schema.processlist
        WHERE db = DATABASE() AND info LIKE 'DELETE%' AND time_ms > 300";
    eventually(async || entries(&backend).await < 4_000).await;
    eventually(async || !backend.run_sql(deleting).await.is_empty()).await;
    prune.kill().await.unwrap();
    stranger.close().await.unwrap();
    check_and_finish(&shop, &backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_check_passes_after_a_prune_has_filled_the_disk() {
    let backend = Backend::sqlite().await;
    let shop = shop_on(&backend).await;
    let folder = shop.folder.path();
    shop.run(&["backup", "stock.db"]).await.is_clean();
    // The disk has room for the first transaction only. Afterwards, its files are copied as they
    // are.
    let size = folder.join("stock.db").metadata().unwrap().len() + (400 << 10);
    let script = format!(
        r#"set -e; mkdir disk; mount -t tmpfs -o size={size} none disk; cp stock.db disk; cd disk
        "$@" || true; cp stock.db* .."#
    );
    let mut shell = Command::new("/usr/bin/unshare");
    shell.args(["--map-root-user", "--mount", "/bin/sh", "-c", &script]);
    shell.args(["sh", STOCK]).args(PRUNE).env_clear();
    let output = shell.current_dir(folder).output().await.unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains("is full"), "{output:?}");

    let copy = Backend::sqlite_in(shop.folder).await;
    check_and_finish(&Shop::with(&[("DATABASE_URL", &copy.url)]), &copy).await;
}
