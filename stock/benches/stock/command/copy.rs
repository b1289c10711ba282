//! Measures `stock copy` from an SQLite file into an empty database.

use anyhow::ensure;
use sqlx::{AssertSqlSafe, Connection as _, Executor as _, SqliteConnection};
use testkit::measure::Turn;

use crate::database::Database;

/// A record has so many log entries, and a quarter as many holds.
const ENTRIES_OF_RECORD: u64 = 100;

/// Copies a shop with so many log entries.
pub(super) async fn measure(database: &Database, entries: u64) -> anyhow::Result<Turn> {
    let folder = tempfile::tempdir()?;
    let source = format!("sqlite:{}", folder.path().join("stock.db").display());
    write_shop(&source, entries).await?;
    let copy = super::stock(database, &["copy", "--from", &source]).await?;
    let summary = format!("\nproduct_stock_logs: {entries}\n");
    ensure!(
        copy.output.contains(&summary),
        "the copy said: {}",
        copy.output
    );
    database.check_rows("stock_holds", entries / 4).await?;
    Ok(copy.figures())
}

/// Request ids are random, so that the database cannot just append to its index.
async fn write_shop(url: &str, entries: u64) -> anyhow::Result<()> {
    let store = stock::internals::store::open(&url.parse()?).await?;
    store.migrate().await?;
    store.close().await;
    let records = entries.div_ceil(ENTRIES_OF_RECORD);
    let numbers = |count: u64| {
        format!(
            "WITH RECURSIVE numbers (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM numbers WHERE n + 1 < {count})"
        )
    };
    let rows = format!(
        "{} INSERT INTO product_stocks (product_id, variant_id, stock, available_stock, version)
            SELECT n + 1, n + 1, 500, 500, {ENTRIES_OF_RECORD} - 1 FROM numbers;
        INSERT INTO stock_skus (sku, variant_id) SELECT 'ART-' || hex(randomblob(6)), variant_id FROM product_stocks;
        {} INSERT INTO product_stock_logs (stock_id, variant_id, warehouse_id, request_id, position, order_id, action,
                quantity, before_stock, before_available, before_locked, before_reserved,
                after_stock, after_available, after_locked, after_reserved, version)
            SELECT n % {records} + 1, n % {records} + 1, 0, hex(randomblob(16)), 0, 'order-' || (n / 4), 'lock',
                1, 500, 500, 0, 0, 500, 499, 1, 0, n / {records} FROM numbers;
        INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state)
            SELECT order_id, stock_id, variant_id, 0, 0, 0, 'closed' FROM product_stock_logs WHERE id % 4 = 0",
        numbers(records),
        numbers(entries),
    );
    let mut connection = SqliteConnection::connect(url).await?;
    connection.execute(AssertSqlSafe(rows)).await?;
    Ok(connection.close().await?)
}
