//! The tables and the chart of `docs/benchmarks.md`.

use testkit::measure::{self, Bar, Column, Panel, Row, Sheet, Table};

use crate::contender::Kind;
use crate::workload::measures::{
    ACQUIRE_P50, ACQUIRE_P99, BUSY, CORES, FIRST_GRANT_P50, FIRST_GRANT_P99, LEFT, LEFT_FOR, LOST,
    MEMORY, RATE, SCOPE, SERVED, WAIT_MAX, WAIT_P99,
};

const REDLOCK: Column = column(Kind::Redlock);
const RSLOCK: Column = column(Kind::Rslock);
const COLUMNS: &[Column] = &[REDLOCK, column(Kind::Release), RSLOCK, column(Kind::Bare)];

#[rustfmt::skip]
const TABLES: [(&str, &[Row]); 8] = [
    ("locks a second, by 64 tasks with their own names", &[
        Row::new("one node", "throughput: 1 node", RATE),
        Row::new("three nodes", "throughput: 3 nodes", RATE),
        Row::new("five nodes", "throughput: 5 nodes", RATE),
        Row::new("one Redis Cluster of three shards", "cluster: 3 shards", RATE),
    ]),
    ("the time to get a lock, for a lone task", &[
        Row::new("one node", "free-lock: 1 node", ACQUIRE_P50),
        Row::new("three nodes", "free-lock: 3 nodes", ACQUIRE_P50),
        Row::new("five nodes", "free-lock: 5 nodes", ACQUIRE_P50),
    ]),
    ("what a released lock leaves on a node", &[
        Row::new("the memory of each name (for how long)", "throughput: 1 node", LEFT).and(LEFT_FOR),
    ]),
    ("the time to get a lock over a network", &[
        Row::new("one task, 1 ms away", "distant-nodes: 1ms, one task", ACQUIRE_P50),
        Row::new("16 tasks, 1 ms away", "distant-nodes: 1ms, 16 tasks", ACQUIRE_P50),
        Row::new("16 tasks, 10 ms away", "distant-nodes: 10ms, 16 tasks", ACQUIRE_P50),
        Row::new("each round trip takes 1 to 10 ms", "uneven-nodes: 1 to 10 ms", ACQUIRE_P50),
        Row::new("also to leave the lock's scope, 1 ms away", "scoped-lock: 1 ms away", SCOPE),
    ]),
    ("the time to get a lock while nodes hang", HUNG),
    ("locks a second (the wait at p99)", &[
        Row::new("16 tasks of one process", "contended-tasks: 1 ms of work", RATE).and(WAIT_P99),
        Row::new("the same without work", "contended-tasks: no work", RATE).and(WAIT_P99),
        Row::new("16 tasks in four processes", "contended-processes: 1 ms of work", RATE).and(WAIT_P99),
        Row::new("four processes of one task, 1 ms away (the longest wait)", "handover: 1 ms away", RATE).and(WAIT_MAX),
    ]),
    ("round trips until the first rival has the lock", &[
        Row::new("three rivals, in the median", "rivals: three rivals", FIRST_GRANT_P50),
        Row::new("three rivals, at p99", "rivals: three rivals", FIRST_GRANT_P99),
        Row::new("two rivals and a dead node, in the median", "rivals: two rivals, one node down", FIRST_GRANT_P50),
        Row::new("two rivals and a dead node, at p99", "rivals: two rivals, one node down", FIRST_GRANT_P99),
    ]),
    ("many holders", &[
        Row::new("one process holds 100,000 leases: the leases that are lost", "many-leases: held", LOST),
        Row::new("the cores that they need (the memory of each)", "many-leases: held", CORES).and(MEMORY),
        Row::new("another lock meanwhile, at p99", "many-leases: held", ACQUIRE_P99),
        Row::new("1,000 readers in four processes: the wait at p99", "readers: four processes", WAIT_P99),
        Row::new("another lock beside 1,000 readers in 250 processes, at p99", "beside-readers: 250 processes", ACQUIRE_P99),
        Row::new("64 tasks of one manager share 8 slots: the time that a slot is busy", "slots: one manager", BUSY),
        Row::new("the same with four managers", "slots: four managers", BUSY),
        Row::new("3,000 tasks wait while their node hangs for 2 s: the time to serve all after that", "recovery: after a hang", SERVED),
    ]),
];

#[rustfmt::skip]
const HUNG: &[Row] = &[
    Row::new("one of three nodes hangs", "hung-nodes: 1 of 3", ACQUIRE_P50),
    Row::new("two of five nodes hang", "hung-nodes: 2 of 5", ACQUIRE_P50),
];

#[rustfmt::skip]
const PANELS: [Panel; 4] = [
    Panel { heading: "Free locks a second, by 64 tasks (more is better)", rows: &[
        Row::new("one node", "throughput: 1 node", RATE),
        Row::new("three nodes", "throughput: 3 nodes", RATE),
        Row::new("five nodes", "throughput: 5 nodes", RATE),
    ] },
    Panel { heading: "The time to get a free lock, for a lone task (less is better)", rows: TABLES[1].1 },
    Panel { heading: "The same while nodes hang (less is better)", rows: HUNG },
    Panel { heading: "The wait at p99 for a lock that 16 tasks want (less is better)", rows: &[
        Row::new("in one process", "contended-tasks: 1 ms of work", WAIT_P99),
        Row::new("in four processes", "contended-processes: 1 ms of work", WAIT_P99),
    ] },
];

/// Writes the tables that have figures, as Markdown.
pub(crate) fn tables(sheet: &Sheet) -> String {
    let tables = TABLES.map(|(heading, rows)| Table {
        heading,
        columns: COLUMNS,
        rows,
    });
    let tables = Vec::from_iter(tables.iter().filter_map(|table| table.markdown(sheet)));
    format!("## The tables of the page\n\n{}", tables.join("\n"))
}

/// Draws the chart as SVG.
pub(crate) fn chart(sheet: &Sheet) -> std::io::Result<String> {
    let bars = [(REDLOCK, "#0550ae"), (RSLOCK, "#8c959f")];
    let bars = bars.map(|(column, colour)| Bar { column, colour });
    measure::chart(sheet, &bars, &PANELS)
}

const fn column(kind: Kind) -> Column {
    Column {
        contender: kind.name(),
        heading: kind.name(),
    }
}
