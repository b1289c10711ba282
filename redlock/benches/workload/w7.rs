//! W7: what waiting costs the nodes.

use std::time::Duration;

use tokio::time::sleep;

use super::contest::{Contest, SECTIONS};
use super::processes::Processes;
use super::{Bench, fresh_key};
use crate::contender::Kind;
use crate::sheet::{Sheet, Turn};
use crate::table::{Report, Row, Unit};

const KINDS: [Kind; 2] = [Kind::Redlock, Kind::Rslock];
/// One of them holds the lock, the others wait.
const PROCESSES: usize = 4;
/// The lengths of a section.
const WORK: [(&str, Duration); 2] = [
    ("1 ms of work", Duration::from_millis(1)),
    ("100 ms of work", Duration::from_millis(100)),
];
const COMMANDS: &str = "commands of a node per section";
const PROCESSOR: &str = "CPU of a node per section";
const MEASURES: [(&str, Unit); 3] = [
    (COMMANDS, Unit::Plain),
    (PROCESSOR, Unit::Seconds),
    (SECTIONS, Unit::PerSecond),
];

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    for (name, work) in WORK {
        let mut sheet = Sheet::default();
        for _ in 0..bench.args.rounds {
            for kind in KINDS {
                sheet.add(kind, turn(bench, kind, work).await?);
                bench.clear(kind, report).await?;
            }
        }
        for (measure, unit) in MEASURES {
            for kind in KINDS {
                let row = Row::new(
                    format!("{name}: {measure}"),
                    kind,
                    sheet.median(kind, measure),
                    unit,
                );
                report.rows.push(row);
            }
        }
    }
    report
        .notes
        .push("commands by INFO commandstats, those that scripts call included".to_owned());
    Ok(())
}

/// Counts while the processes work: not their connecting, and not the last locks, which are granted after the time.
async fn turn(bench: &Bench, kind: Kind, work: Duration) -> anyhow::Result<Turn> {
    let time = bench.args.seconds;
    let contest = Contest {
        key: fresh_key(),
        tasks: 1,
        work,
        thought: Duration::ZERO,
        time,
    };
    let mut processes = Processes::start(bench, kind, contest, PROCESSES).await?;
    let before = bench.servers.served().await?;
    processes.go().await?;
    sleep(time).await;
    let after = bench.servers.served().await?;
    let rate = processes.record().await?.turn(time)[SECTIONS];
    let sections = rate * time.as_secs_f64();
    Ok(Turn::from([
        (COMMANDS, (after.commands - before.commands) / sections),
        (PROCESSOR, (after.processor - before.processor) / sections),
        (SECTIONS, rate),
    ]))
}
