//! How fast a lock passes between processes, and what the waiting costs the nodes.

use std::time::Duration;

use tokio::time::sleep;

use super::contest::{Contest, SECTIONS, WAITS};
use super::processes::Processes;
use super::{Bench, fresh_key};
use crate::contender::Kind;
use crate::sheet::{Sheet, Turn};
use crate::table::{Report, Row, Unit};

const KINDS: [Kind; 2] = [Kind::Redlock, Kind::Rslock];
/// One of them holds the lock, the others wait.
const PROCESSES: usize = 4;
const MILLISECOND: Duration = Duration::from_millis(1);
const COMMANDS: &str = "commands of a node per section";
const PROCESSOR: &str = "CPU of a node per section";
const MEASURES: [(&str, Unit); 4] = [
    (COMMANDS, Unit::Plain),
    (PROCESSOR, Unit::Seconds),
    (SECTIONS, Unit::PerSecond),
    (WAITS[2], Unit::Seconds),
];

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    let network = bench.servers.at_distance(MILLISECOND..=MILLISECOND)?;
    let loopback = bench.servers.urls();
    for (name, urls, work) in [
        ("1 ms of work, 1 ms away", network.urls(), MILLISECOND),
        ("1 ms of work", &loopback, MILLISECOND),
        ("100 ms of work", &loopback, 100 * MILLISECOND),
    ] {
        let mut sheet = Sheet::default();
        for _ in 0..bench.args.rounds {
            for kind in KINDS {
                sheet.add(kind, turn(bench, urls, kind, work).await?);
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
                let ratio = sheet.ratio((kind, measure), (Kind::Rslock, measure));
                report.rows.push(row.ratio(ratio, "rslock"));
            }
        }
    }
    report
        .notes
        .push("commands by INFO commandstats, those that scripts call included".to_owned());
    Ok(())
}

/// Counts while the processes work: not their connecting, and not the last locks, which are granted after the time.
async fn turn(bench: &Bench, urls: &[String], kind: Kind, work: Duration) -> anyhow::Result<Turn> {
    let time = bench.args.seconds;
    let contest = Contest {
        key: fresh_key(),
        tasks: 1,
        work,
        thought: Duration::ZERO,
        time,
    };
    let mut processes = Processes::start_at(urls.to_vec(), bench, kind, contest, PROCESSES).await?;
    let before = bench.servers.served().await?;
    processes.go().await?;
    sleep(time).await;
    let after = bench.servers.served().await?;
    let mut turn = processes.record().await?.turn(time);
    let sections = turn[SECTIONS] * time.as_secs_f64();
    turn.extend([
        (COMMANDS, (after.commands - before.commands) / sections),
        (PROCESSOR, (after.processor - before.processor) / sections),
    ]);
    Ok(turn)
}
