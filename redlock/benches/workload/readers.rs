//! 1,000 tasks read under one shared lock, in one process and in four.

use std::time::Duration;

use super::contest::{Contest, SECTIONS, WAITS};
use super::processes::Processes;
use super::{Bench, fresh_key};
use crate::contender::Kind;
use crate::sheet::Sheet;
use crate::table::{Report, Row, Unit};

const READERS: u32 = 1_000;
const PROCESSES: [(&str, u32); 2] = [("one process", 1), ("four processes", 4)];
/// Between two locks of a task. All tasks begin at the same time.
const THOUGHT: Duration = Duration::from_millis(200);

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    let (kind, time, work) = (Kind::Readers, bench.args.seconds, Duration::ZERO);
    for (name, processes) in PROCESSES {
        let mut sheet = Sheet::default();
        for _ in 0..bench.args.rounds {
            let contest = Contest {
                key: fresh_key(),
                tasks: READERS / processes,
                work,
                thought: THOUGHT,
                time,
            };
            let mut processes = Processes::start(bench, kind, contest, processes as usize).await?;
            processes.go().await?;
            sheet.add(kind, processes.record().await?.turn(time));
            bench.clear(kind, report).await?;
        }
        let measures = [
            (SECTIONS, Unit::PerSecond),
            (WAITS[0], Unit::Seconds),
            (WAITS[1], Unit::Seconds),
            (WAITS[2], Unit::Seconds),
        ];
        let row = |(measure, unit)| {
            Row::new(
                format!("{name}: {measure}"),
                kind,
                sheet.median(kind, measure),
                unit,
            )
        };
        report.rows.extend(measures.map(row));
    }
    report.notes.push(format!(
        "each task waits {} ms after a lock",
        THOUGHT.as_millis()
    ));
    Ok(())
}
