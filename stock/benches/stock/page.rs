//! The tables and the chart of `docs/benchmarks.md`.

use testkit::measure::{self, Bar, Column, Panel, Row, Sheet, Table, Unit};

use crate::contender::Contender;
use crate::measures::{FEED_P99, MEMORY, ORDER_TRIPS, P99, PAYMENT_TRIPS, RATE, TIME};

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
const TABLES: [(&str, &[Row]); 3] = [
    ("paid orders a second (an order with its payment at p99)", &[
        Row::new("a flash sale: one article", "shop-hot", RATE).and(P99),
        Row::new("a gift shop's real orders: about 26 lines, 64 buyers", "shop-history", RATE).and(P99),
        Row::new("an ordinary day: 1 to 6 of 5,000 articles, some of them popular", "shop-web", RATE).and(P99),
        Row::new("the same while 200 orders arrive each second: only the time at p99", "shop-steady", P99),
        Row::new("one of 5,000 articles, none of them popular", "shop-cold", RATE).and(P99),
    ]),
    ("variants", &[
        Row::new("the flash sale with one instance, in paid orders a second", "shop-hot-1", RATE),
        Row::new("the flash sale with eight instances", "shop-hot-8", RATE),
        Row::new("the time of a lone order (of its payment), in round trips", "shop-alone", ORDER_TRIPS).and(PAYMENT_TRIPS),
        Row::new("the memory of an instance with 256 buyers", "shop-hot-1", MEMORY),
    ]),
    ("one record", &[
        Row::new("locks of a unit, a second", "http", RATE),
        Row::new("reads by ids, a second", "http-reads", RATE),
        Row::new("reads by SKU, a second", "http-reads-by-sku", RATE),
        Row::new("from a request to a consumer of the change feed, at p99 with 64 clients", "feed", FEED_P99),
    ]),
];

const COMMANDS: &[Row] = &[
    Row::new("`stock import` of new SKUs", "import", TIME).and(MEMORY),
    Row::new("`stock copy` of log entries, from SQLite", "copy", TIME).and(MEMORY),
    Row::new("`stock check` of log entries", "check", TIME).and(MEMORY),
];

const PANEL: Panel = Panel {
    heading: "Paid orders a second, with four instances",
    rows: &[
        Row::new("a flash sale: one article", "shop-hot", RATE),
        Row::new("an ordinary day: mixed baskets", "shop-web", RATE),
        Row::new("no article in demand", "shop-cold", RATE),
    ],
};

/// Writes the tables that have figures, as Markdown. The commands had so many `rows`.
pub(crate) fn tables(sheet: &Sheet, rows: u32) -> String {
    let service = TABLES.map(|(heading, rows)| Table {
        heading,
        columns: COLUMNS,
        rows,
    });
    let commands = Table {
        heading: &format!("{} rows", Unit::Number.show(rows.into())),
        columns: &[column(Contender::Redlock, "time (memory)")],
        rows: COMMANDS,
    };
    let tables = service.iter().chain([&commands]);
    let tables = Vec::from_iter(tables.filter_map(|table| table.markdown(sheet)));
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
    measure::chart(sheet, &bars, &[PANEL])
}

const fn column(contender: Contender, heading: &'static str) -> Column {
    Column {
        contender: contender.name(),
        heading,
    }
}
