//! The tables and the chart of `docs/benchmarks.md`.

use testkit::measure::{self, Bar, Column, Panel, Row, Sheet, Table};

use crate::contender::Contender;
use crate::measures::{
    BINARY_LOG, BOTH_PROCESSORS, ENTRIES, FEED_P99, MEAN, MEMORY, ORDER_TRIPS, P90, P99,
    PAYMENT_TRIPS, RATE,
};

const ROW_LOCKS: Column = column(Contender::RowLock, "row locks");
const SHARED: Column = column(Contender::WithoutLockNodes, "shared transactions");
const WITH_LOCK: Column = column(Contender::Redlock, "shared, with the lock");
const COLUMNS: &[Column] = &[
    ROW_LOCKS,
    SHARED,
    WITH_LOCK,
    column(Contender::Resident, "`resident`"),
    column(Contender::Baseline, "baseline"),
];

#[rustfmt::skip]
const TABLES: [(&str, &[Row]); 5] = [
    ("paid orders per second", &[
        Row::new("a gift shop's real orders", "shop-history", RATE),
        Row::new("flash sale of one item", "shop-hot", RATE),
        Row::new("the same, with one instance", "shop-hot-1", RATE),
        Row::new("the same, with eight instances", "shop-hot-8", RATE),
        Row::new("ordinary day", "shop-web", RATE),
        Row::new("no popular item", "shop-cold", RATE),
    ]),
    ("time to order and pay", &[
        Row::new("a gift shop's real orders, mean", "shop-history", MEAN),
        Row::new("the same, p99", "shop-history", P99),
        Row::new("flash sale of one item, mean", "shop-hot", MEAN),
        Row::new("the same, p99", "shop-hot", P99),
        Row::new("ordinary day, mean", "shop-web", MEAN),
        Row::new("the same, p99", "shop-web", P99),
        Row::new("ordinary day at 200 orders per second, mean", "shop-steady", MEAN),
        Row::new("the same, p99", "shop-steady", P99),
        Row::new("no popular item, mean", "shop-cold", MEAN),
        Row::new("the same, p99", "shop-cold", P99),
    ]),
    ("measurement", &[
        Row::new("round trips for an order in an idle shop", "shop-alone", ORDER_TRIPS),
        Row::new("round trips for its payment", "shop-alone", PAYMENT_TRIPS),
        Row::new("p90 at 100 orders per second, 15 s after the writer has died", "shop-dead-writer", P90),
        Row::new("the same, if it has moved 100 ms from the database", "shop-slow-writer", P90),
        Row::new("memory of an instance with 256 buyers", "shop-hot-1", MEMORY),
    ]),
    ("an order whose cart is sent after each item", &[
        Row::new("processor time of instance and database", "shop-growing-carts", BOTH_PROCESSORS),
        Row::new("binary log", "shop-growing-carts", BINARY_LOG),
        Row::new("log entries", "shop-growing-carts", ENTRIES),
    ]),
    ("one record", &[
        Row::new("units locked per second", "http", RATE),
        Row::new("reads by ids per second", "http-reads", RATE),
        Row::new("reads by SKU per second", "http-reads-by-sku", RATE),
        Row::new("delay of the change feed with 64 clients, p99", "feed", FEED_P99),
    ]),
];

/// The first row is measured only with `--orders`.
const CHART_ROWS: &[Row] = &[
    Row::new("a gift shop's real orders", "shop-history", RATE),
    Row::new("flash sale of one item", "shop-hot", RATE),
    Row::new("ordinary day: mixed carts", "shop-web", RATE),
    Row::new("no popular item", "shop-cold", RATE),
];

/// Writes the tables that have figures, as Markdown.
pub(crate) fn tables(sheet: &Sheet) -> String {
    let service = TABLES.map(|(heading, rows)| Table {
        heading,
        columns: COLUMNS,
        rows,
    });
    let tables = Vec::from_iter(service.iter().filter_map(|table| table.markdown(sheet)));
    format!("## The tables of the page\n\n{}", tables.join("\n"))
}

/// Draws the chart as SVG.
pub(crate) fn chart(sheet: &Sheet) -> std::io::Result<String> {
    let bars = [
        (ROW_LOCKS, "#8c959f"),
        (SHARED, "#54aeff"),
        (WITH_LOCK, "#0550ae"),
    ];
    let bars = bars.map(|(column, colour)| Bar { column, colour });
    let rows = match sheet.median("shop-history", RATE, WITH_LOCK.contender) {
        Some(_) => CHART_ROWS,
        None => &CHART_ROWS[1..],
    };
    let heading = "Paid orders per second, with four instances";
    measure::chart(sheet, &bars, &[Panel { heading, rows }])
}

const fn column(contender: Contender, heading: &'static str) -> Column {
    Column {
        contender: contender.name(),
        heading,
    }
}
