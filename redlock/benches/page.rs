//! The tables and the chart of `docs/benchmarks.md`.

use testkit::measure::{self, Bar, Column, Panel, Row, Sheet, Table};

use crate::contender::Kind;
use crate::workload::measures::{
    ACQUIRE_P50, ACQUIRE_P99, AFTER_CRASH, AFTER_JOIN, AFTER_STOP, BUSY, CORES, FIRST_GRANT_P50,
    FIRST_GRANT_P99, JOIN, LEFT, LOST, MEMORY, MOVES, OVERTAKING, RATE, REQUESTS, ROLLOUT_GAP,
    ROLLOUT_REQUESTS, SCOPE, SERVED, WAIT_MAX, WAIT_MEAN, WAIT_P99,
};

const REDLOCK: Column = column(Kind::Redlock);
const RSLOCK: Column = column(Kind::Rslock);
const COLUMNS: &[Column] = &[REDLOCK, column(Kind::Release), RSLOCK, column(Kind::Bare)];

#[rustfmt::skip]
const TABLES: [(&str, &[Row]); 14] = [
    ("locks per second, with 64 tasks", &[
        Row::new("one node", "throughput: 1 node", RATE),
        Row::new("three nodes", "throughput: 3 nodes", RATE),
        Row::new("five nodes", "throughput: 5 nodes", RATE),
        Row::new("a Redis Cluster of three shards", "cluster: 3 shards", RATE),
    ]),
    ("time to lock, with a single task", &[
        Row::new("one node", "free-lock: 1 node", ACQUIRE_P50),
        Row::new("three nodes", "free-lock: 3 nodes", ACQUIRE_P50),
        Row::new("five nodes", "free-lock: 5 nodes", ACQUIRE_P50),
    ]),
    ("memory left on a node", &[
        Row::new("per released name", "throughput: 1 node", LEFT),
    ]),
    ("time to lock over a network", &[
        Row::new("one task, 1 ms away", "distant-nodes: 1ms, one task", ACQUIRE_P50),
        Row::new("16 tasks, 1 ms away", "distant-nodes: 1ms, 16 tasks", ACQUIRE_P50),
        Row::new("16 tasks, 10 ms away", "distant-nodes: 10ms, 16 tasks", ACQUIRE_P50),
        Row::new("round trips that vary from 1 to 10 ms", "uneven-nodes: 1 to 10 ms", ACQUIRE_P50),
        Row::new("locking and leaving the scope, 1 ms away", "scoped-lock: 1 ms away", SCOPE),
    ]),
    ("time to lock while nodes hang", HUNG),
    ("locks per second on one name", &[
        Row::new("16 tasks in one process", "contended-tasks: 1 ms of work", RATE),
        Row::new("the same, without any work", "contended-tasks: no work", RATE),
        Row::new("16 tasks in four processes", "contended-processes: 1 ms of work", RATE),
    ]),
    ("wait for that lock", &[
        Row::new("16 tasks in one process, mean", "contended-tasks: 1 ms of work", WAIT_MEAN),
        Row::new("16 tasks in one process, p99", "contended-tasks: 1 ms of work", WAIT_P99),
        Row::new("16 tasks in four processes, mean", "contended-processes: 1 ms of work", WAIT_MEAN),
        Row::new("16 tasks in four processes, p99", "contended-processes: 1 ms of work", WAIT_P99),
    ]),
    ("locks per second among processes", &[
        Row::new("four, 1 ms pause", "handover: 5 nodes, 4 near, 1 ms pause", RATE),
        Row::new("four, random pause", "handover: 5 nodes, 4 near, random pause", RATE),
        Row::new("four on one node, random pause", "handover: 1 node, 4 near, random pause", RATE),
        Row::new("four, 1 ms away, random pause", "handover: 5 nodes, 4 far, random pause", RATE),
        Row::new("eight, 1 ms pause", "handover: 5 nodes, 8 near, 1 ms pause", RATE),
        Row::new("eight, 1 ms away, 1 ms pause", "handover: 5 nodes, 8 far, 1 ms pause", RATE),
        Row::new("four loops that drop their guards", "handover: 5 nodes, 4 near, dropped guards", RATE),
        Row::new("four such loops, 1 ms away", "handover: 5 nodes, 4 far, dropped guards", RATE),
        Row::new("four loops that call `release`", "handover: 5 nodes, 4 near, no pause", RATE),
    ]),
    ("waits of four processes", &[
        Row::new("random pause, mean", "handover: 5 nodes, 4 near, random pause", WAIT_MEAN),
        Row::new("random pause, p99", "handover: 5 nodes, 4 near, random pause", WAIT_P99),
        Row::new("grants that overtook an older request", "handover: 5 nodes, 4 near, random pause", OVERTAKING),
        Row::new("loops that call `release`, mean", "handover: 5 nodes, 4 near, no pause", WAIT_MEAN),
        Row::new("loops that call `release`, p99", "handover: 5 nodes, 4 near, no pause", WAIT_P99),
        Row::new("loops that call `release`, longest", "handover: 5 nodes, 4 near, no pause", WAIT_MAX),
    ]),
    ("locks per second on 12 names", &[
        Row::new("three nodes, one dead", "sick-nodes: 3 nodes, dead", RATE),
        Row::new("three nodes, one distant", "sick-nodes: 3 nodes, distant", RATE),
        Row::new("three nodes, one hung", "sick-nodes: 3 nodes, frozen", RATE),
        Row::new("three nodes, one stuttering", "sick-nodes: 3 nodes, stuttering", RATE),
        Row::new("five nodes, two dead", "sick-nodes: 5 nodes, dead", RATE),
        Row::new("five nodes, two distant", "sick-nodes: 5 nodes, distant", RATE),
        Row::new("five nodes, one hung and one distant", "sick-nodes: 5 nodes, frozen", RATE),
        Row::new("five nodes, one stuttering and one distant", "sick-nodes: 5 nodes, stuttering", RATE),
    ]),
    ("wait for those locks", &[
        Row::new("three nodes, one dead, mean", "sick-nodes: 3 nodes, dead", WAIT_MEAN),
        Row::new("three nodes, one dead, p99", "sick-nodes: 3 nodes, dead", WAIT_P99),
        Row::new("three nodes, one hung, mean", "sick-nodes: 3 nodes, frozen", WAIT_MEAN),
        Row::new("three nodes, one hung, p99", "sick-nodes: 3 nodes, frozen", WAIT_P99),
    ]),
    ("round trips until a rival wins", &[
        Row::new("three rivals, median", "rivals: three rivals", FIRST_GRANT_P50),
        Row::new("three rivals, p99", "rivals: three rivals", FIRST_GRANT_P99),
        Row::new("two rivals and a dead node, median", "rivals: two rivals, one node down", FIRST_GRANT_P50),
        Row::new("two rivals and a dead node, p99", "rivals: two rivals, one node down", FIRST_GRANT_P99),
    ]),
    ("measurement", &[
        Row::new("leases lost, of 100,000 held by one process", "many-leases: held", LOST),
        Row::new("cores needed to renew them", "many-leases: held", CORES),
        Row::new("memory per lease", "many-leases: held", MEMORY),
        Row::new("time to take another lock meanwhile, p99", "many-leases: held", ACQUIRE_P99),
        Row::new("wait of 1,000 readers in four processes, p99", "readers: four processes", WAIT_P99),
        Row::new("p99 time to take another lock while 250 processes have 1,000 readers", "beside-readers: 250 processes", ACQUIRE_P99),
        Row::new("utilisation of 8 slots by 64 tasks of one manager", "slots: one manager", BUSY),
        Row::new("the same, with four managers", "slots: four managers", BUSY),
        Row::new("time to serve 3,000 waiting tasks after their node hung for 2 s", "recovery: after a hang", SERVED),
    ]),
    ("workers that share names", &[
        Row::new("one name: time without a leader after a stop", "distribute: 1 name", AFTER_STOP),
        Row::new("12 names: time until a new worker has its share", "distribute: 12 names", JOIN),
        Row::new("names that move for it", "distribute: 12 names", MOVES),
        Row::new("longest time without a task, in that join", "distribute: 12 names", AFTER_JOIN),
        Row::new("the same after a stop", "distribute: 12 names", AFTER_STOP),
        Row::new("the same in a rolling restart", "distribute: 12 names", ROLLOUT_GAP),
        Row::new("the same after a crash", "distribute: 12 names", AFTER_CRASH),
        Row::new("requests per second to each node", "distribute: 12 names", REQUESTS),
        Row::new("the same in a rolling restart", "distribute: 12 names", ROLLOUT_REQUESTS),
        Row::new("1,024 names: time until a new worker has its share", "distribute: 1,024 names", JOIN),
        Row::new("names that move for it", "distribute: 1,024 names", MOVES),
        Row::new("longest time without a task, in that join", "distribute: 1,024 names", AFTER_JOIN),
        Row::new("the same after a stop", "distribute: 1,024 names", AFTER_STOP),
        Row::new("the same in a rolling restart", "distribute: 1,024 names", ROLLOUT_GAP),
        Row::new("the same after a crash", "distribute: 1,024 names", AFTER_CRASH),
        Row::new("requests per second to each node", "distribute: 1,024 names", REQUESTS),
        Row::new("the same in a rolling restart", "distribute: 1,024 names", ROLLOUT_REQUESTS),
    ]),
];

#[rustfmt::skip]
const HUNG: &[Row] = &[
    Row::new("one of three nodes hangs", "hung-nodes: 1 of 3", ACQUIRE_P50),
    Row::new("two of five nodes hang", "hung-nodes: 2 of 5", ACQUIRE_P50),
];

#[rustfmt::skip]
const PANELS: [Panel; 4] = [
    Panel { heading: "Free locks per second, with 64 tasks (higher is better)", rows: &[
        Row::new("one node", "throughput: 1 node", RATE),
        Row::new("three nodes", "throughput: 3 nodes", RATE),
        Row::new("five nodes", "throughput: 5 nodes", RATE),
    ] },
    Panel { heading: "Time to take a free lock, with a single task (lower is better)", rows: TABLES[1].1 },
    Panel { heading: "The same while nodes hang (lower is better)", rows: HUNG },
    Panel { heading: "Wait at p99 for one contended lock (lower is better)", rows: &[
        Row::new("16 tasks in one process", "contended-tasks: 1 ms of work", WAIT_P99),
        Row::new("16 tasks in four processes", "contended-processes: 1 ms of work", WAIT_P99),
        Row::new("four processes that pause", "handover: 5 nodes, 4 near, random pause", WAIT_P99),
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
