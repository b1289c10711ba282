//! Measures `stock check`: alone, and beside a sale, in which no order may fail.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use anyhow::ensure;
use futures_util::future::try_join_all;
use sqlx::{AssertSqlSafe, Executor as _};
use stock::domain::request::RequestId;
use testkit::StockServer;
use testkit::measure::Turn;

use super::Finished;
use crate::connection::Connection;
use crate::database::Database;
use crate::measures::BESIDE_SALE;
use crate::request::post;
use crate::{STOCK, instance};

/// A record has its creation, and a lock with an open hold for each further entry. So a million
/// entries have 200,000 records, which is the most that a check keeps in memory.
const ENTRIES_OF_RECORD: u64 = 5;

const UNITS: u64 = 1_000_000_000;

const BUYERS: u64 = 16;

/// Writes a shop with about so many log entries into the empty database, and checks it.
pub(super) async fn measure(database: &Database, entries: u64) -> anyhow::Result<Turn> {
    let entries = entries.next_multiple_of(ENTRIES_OF_RECORD);
    write_shop(database, entries).await?;
    let alone = check(database, &format!("log entries: {entries},")).await?;

    let mut service = instance::service(STOCK.as_ref());
    let server = StockServer::start(service.env("DATABASE_URL", database.url())).await?;
    let is_over = AtomicBool::new(false);
    let buyers = (1..=BUYERS).map(|variant| buy(server.addr(), variant, &is_over));
    let checking = async {
        let finished = check(database, "is consistent").await;
        is_over.store(true, SeqCst);
        finished
    };
    let (_, beside_sale) = tokio::try_join!(try_join_all(buyers), checking)?;
    instance::stop(&server).await?;
    let mut figures = alone.figures();
    figures.push((BESIDE_SALE, beside_sale.time.as_secs_f64()));
    Ok(figures)
}

/// Fails unless the last line of the check has these words.
async fn check(database: &Database, words: &str) -> anyhow::Result<Finished> {
    let check = super::stock(database, &["check"]).await?;
    let summary = check.output.lines().last().unwrap_or_default();
    ensure!(summary.contains(words), "the check said: {summary}");
    Ok(check)
}

async fn buy(address: SocketAddr, variant: u64, is_over: &AtomicBool) -> anyhow::Result<()> {
    let mut connection = Connection::open(address).await?;
    while !is_over.load(SeqCst) {
        let id = RequestId::generate();
        let body =
            format!(r#"{{"request_id":"{id}","lines":[{{"variant_id":{variant},"quantity":1}}]}}"#);
        let request = post(&format!("orders/{id}/lock"), &body);
        let (status, _) = connection.ask(&request).await?;
        ensure!(
            status == 200,
            "an order beside the check has the status {status}"
        );
    }
    Ok(())
}

/// The records take turns in the log. `seq_1_to_9` is MariaDB's table of these numbers.
async fn write_shop(database: &Database, entries: u64) -> anyhow::Result<()> {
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
    Ok(())
}
