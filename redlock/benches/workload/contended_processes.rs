//! Four processes with four tasks each compete for one key.

use std::time::Duration;

use super::contest::{BUSY, Contest, HELD, LEAST, SECTIONS, WAITS};
use super::processes::Processes;
use super::{Bench, fresh_key};
use crate::contender::Kind;
use crate::sheet::{Sheet, Turn};
use crate::table::{Report, Row, Unit};

const KINDS: [Kind; 2] = [Kind::Redlock, Kind::Rslock];
const PROCESSES: usize = 4;
const TASKS: u32 = 4;

const MEASURES: [(&str, Unit); 6] = [
    (SECTIONS, Unit::PerSecond),
    (HELD, Unit::Seconds),
    (BUSY, Unit::Plain),
    (WAITS[0], Unit::Seconds),
    (WAITS[1], Unit::Seconds),
    (WAITS[2], Unit::Seconds),
];

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    let mut sheet = Sheet::default();
    for _ in 0..bench.args.rounds {
        for kind in KINDS {
            sheet.add(kind, turn(bench, kind).await?);
            bench.clear(kind, report).await?;
        }
    }
    for (measure, unit) in MEASURES {
        for kind in KINDS {
            let ratio = sheet.ratio((kind, measure), (Kind::Rslock, measure));
            let row =
                Row::new(measure, kind, sheet.median(kind, measure), unit).ratio(ratio, "rslock");
            report.rows.push(row);
        }
    }
    report
        .rows
        .extend(KINDS.map(|kind| Row::new(LEAST, kind, sheet.median(kind, LEAST), Unit::Plain)));
    report
        .notes
        .push("1 ms of work in every section".to_owned());
    Ok(())
}

async fn turn(bench: &Bench, kind: Kind) -> anyhow::Result<Turn> {
    let time = bench.args.seconds;
    let contest = Contest {
        key: fresh_key(),
        tasks: TASKS,
        work: Duration::from_millis(1),
        thought: Duration::ZERO,
        time,
    };
    let mut processes = Processes::start(bench, kind, contest, PROCESSES).await?;
    processes.go().await?;
    Ok(processes.record().await?.turn(time))
}
