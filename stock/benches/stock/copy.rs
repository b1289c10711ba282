//! Measures `stock copy` with SQLite files of two sizes, each into an empty database.

use std::fmt;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::ensure;
use sqlx::{AssertSqlSafe, Connection as _, Executor as _, SqliteConnection};
use tokio::process::Command;

use super::STOCK;
use super::usage::peak_memory_until_exit;

/// The sizes of the shops, in log entries.
pub(super) const SIZES: [u64; 2] = [100_000, 1_000_000];

/// A record has so many log entries, and a quarter as many holds.
const ENTRIES_OF_RECORD: u64 = 100;

/// The figures of one copy.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Copied {
    entries: u64,
    time: Duration,
    /// The most resident memory, in bytes. `None` without `/proc`.
    peak: Option<u64>,
}

impl Copied {
    /// Copies a shop with so many log entries into the empty database at this URL.
    pub(crate) async fn measure(url: &str, entries: u64) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let source = format!("sqlite:{}", folder.path().join("stock.db").display());
        write_shop(&source, entries).await?;

        let mut command = Command::new(STOCK);
        command.args(["copy", "--from", &source]);
        command.env_clear().env("DATABASE_URL", url);
        let started = Instant::now();
        let mut copy = command.stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
        let peak = peak_memory_until_exit(&mut copy).await?;
        let time = started.elapsed();
        let output = copy.wait_with_output().await?;
        let said = String::from_utf8(output.stdout)?;
        let is_whole = said.contains(&format!("\nproduct_stock_logs: {entries}\n"));
        ensure!(output.status.success() && is_whole, "the copy said: {said}");
        Ok(Self {
            entries,
            time,
            peak,
        })
    }

    /// Compares the time with that of a smaller shop.
    pub(crate) fn compared_with(&self, small: &Self) -> String {
        format!(
            "copy: {} times the entries take {:.1} times as long",
            self.entries / small.entries,
            self.time.div_duration_f64(small.time)
        )
    }
}

impl fmt::Display for Copied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.entries;
        let seconds = self.time.as_secs_f64();
        let rate = entries as f64 / seconds;
        write!(
            f,
            "copy: {entries} log entries in {seconds:.1} s, {rate:.0} entries a second"
        )?;
        match self.peak {
            Some(bytes) => write!(f, ", peak memory {} MB", bytes / 1_000_000),
            None => Ok(()),
        }
    }
}

/// Request ids are random, so that the database cannot just append to its index.
async fn write_shop(url: &str, entries: u64) -> anyhow::Result<()> {
    let store = stock::store::open(&url.parse()?).await?;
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
