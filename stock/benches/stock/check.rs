//! Measures `stock check` on MariaDB with logs of two sizes: alone, and beside a sale.

use std::fmt;
use std::net::SocketAddr;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use sqlx::{AssertSqlSafe, Executor as _};
use stock::request::RequestId;
use tokio::process::Command;

use super::STOCK;
use super::connection::Connection;
use super::database::Database;
use super::request::post;
use super::server::Server;
use super::usage::peak_memory_until_exit;

/// The sizes of the shops, in log entries.
pub(super) const SIZES: [u64; 2] = [100_000, 1_000_000];

/// A record has its creation, and a lock with an open hold for each further entry. So the larger shop has 200,000 records,
/// which is the most that a check keeps in memory.
const ENTRIES_OF_RECORD: u64 = 5;

const UNITS: u64 = 1_000_000_000;

const BUYERS: u64 = 16;

/// The figures of one shop.
#[derive(Debug)]
pub(crate) struct Checked {
    entries: u64,
    /// The median of three runs.
    alone: Run,
    beside_sale: Run,
    /// The status of each order of the sale.
    statuses: Vec<u16>,
}

#[derive(Debug, Clone, Copy)]
struct Run {
    time: Duration,
    /// The most resident memory, in bytes. `None` without `/proc`.
    peak: Option<u64>,
}

impl Checked {
    /// Writes a shop with so many log entries into the empty database at this URL, and checks it.
    pub(crate) async fn measure(url: &str, entries: u64) -> anyhow::Result<Self> {
        write_shop(url, entries).await?;
        let summary = format!("log entries: {entries},");
        let mut runs = Vec::new();
        for _ in 0..3 {
            runs.push(check(url, &summary).await?);
        }
        runs.sort_by_key(|run| run.time);

        let server = Server::spawn(stock(url).args(["serve", "--bind", "127.0.0.1:0"])).await?;
        let is_over = AtomicBool::new(false);
        let buyers = (1..=BUYERS).map(|variant| buy(server.address, variant, &is_over));
        let checking = async {
            let run = check(url, "is consistent").await;
            is_over.store(true, SeqCst);
            run
        };
        let (statuses, beside_sale) = tokio::try_join!(try_join_all(buyers), checking)?;
        server.stop().await?;
        Ok(Self {
            entries,
            alone: runs[1],
            beside_sale,
            statuses: statuses.concat(),
        })
    }

    /// Compares the time with that of a smaller shop.
    pub(crate) fn compared_with(&self, small: &Self) -> String {
        format!(
            "check: {} times the data take {:.1} times as long",
            self.entries / small.entries,
            self.alone.time.div_duration_f64(small.alone.time)
        )
    }
}

impl fmt::Display for Checked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            entries,
            alone,
            beside_sale,
            statuses,
        } = self;
        let failed = statuses.iter().filter(|status| **status != 200).count();
        write!(
            f,
            "check: {entries} log entries in {alone}; beside a sale in {beside_sale}; {failed} of {} orders failed",
            statuses.len()
        )
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.2} s", self.time.as_secs_f64())?;
        match self.peak {
            Some(bytes) => write!(f, ", peak memory {} MB", bytes / 1_000_000),
            None => Ok(()),
        }
    }
}

fn stock(url: &str) -> Command {
    let mut command = Command::new(STOCK);
    command
        .env_clear()
        .env("DATABASE_URL", url)
        .env("RUST_LOG", "error");
    command.stdout(Stdio::piped()).kill_on_drop(true);
    command
}

/// Fails unless the check succeeds with these words. Its output goes to a file, because findings could fill a pipe.
async fn check(url: &str, words: &str) -> anyhow::Result<Run> {
    let output = tempfile::NamedTempFile::new()?;
    let started = Instant::now();
    let mut check = stock(url).arg("check").stdout(output.reopen()?).spawn()?;
    let peak = peak_memory_until_exit(&mut check).await?;
    let time = started.elapsed();
    let said = std::fs::read_to_string(output)?;
    let summary = said.lines().last().context("the check said nothing")?;
    let is_right = check.wait().await?.success() && summary.contains(words);
    ensure!(is_right, "the check said: {summary}");
    Ok(Run { time, peak })
}

async fn buy(address: SocketAddr, variant: u64, is_over: &AtomicBool) -> anyhow::Result<Vec<u16>> {
    let mut connection = Connection::open(address).await?;
    let mut statuses = Vec::new();
    while !is_over.load(SeqCst) {
        let id = RequestId::make();
        let body =
            format!(r#"{{"request_id":"{id}","lines":[{{"variant_id":{variant},"quantity":1}}]}}"#);
        let (status, _) = connection
            .ask(&post(&format!("orders/{id}/lock"), &body))
            .await?;
        statuses.push(status);
    }
    Ok(statuses)
}

/// The records take turns in the log. `seq_1_to_9` is MariaDB's table of these numbers.
async fn write_shop(url: &str, entries: u64) -> anyhow::Result<()> {
    let database = Database::open(url).await?;
    let records = entries / ENTRIES_OF_RECORD;
    let locks = ENTRIES_OF_RECORD - 1;
    let rows = format!(
        "INSERT INTO product_stocks (id, product_id, variant_id, stock, available_stock, locked_stock, held_locked, version)
            SELECT seq, seq, seq, {UNITS}, {UNITS} - {locks}, {locks}, {locks}, {locks} FROM seq_1_to_{records};
        INSERT INTO product_stock_logs (id, stock_id, variant_id, warehouse_id, request_id, position, order_id, action,
                quantity, before_stock, before_available, before_locked, before_reserved,
                after_stock, after_available, after_locked, after_reserved, version, created_at)
            SELECT seq, record, record, 0, LPAD(seq, 32, '0'), 0, IF(v, LPAD(seq, 9, '0'), NULL), IF(v, 'lock', 'reset'),
                IF(v, 1, {UNITS}), IF(v, {UNITS}, 0), IF(v, {UNITS} + 1 - v, 0), IF(v, v - 1, 0), 0,
                {UNITS}, {UNITS} - v, v, 0, v, UTC_TIMESTAMP() - INTERVAL 1 DAY
            FROM (SELECT seq, (seq - 1) % {records} + 1 AS record, (seq - 1) DIV {records} AS v
                FROM seq_1_to_{entries}) AS numbers;
        INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state)
            SELECT order_id, stock_id, variant_id, 0, 1, 0, 'open' FROM product_stock_logs WHERE version > 0"
    );
    database
        .connect()
        .await?
        .execute(AssertSqlSafe(rows))
        .await?;
    database.close().await;
    Ok(())
}
