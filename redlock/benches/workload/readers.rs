//! 1,000 tasks read under one shared lock, in one process and in four.

use std::time::Duration;

use super::contest::{Contest, Pause, Wanted};
use super::processes::Processes;
use super::{Bench, Report, fresh_key};
use crate::contender::Kind;

const READERS: u32 = 1_000;
const PROCESSES: [(&str, u32); 2] = [("one process", 1), ("four processes", 4)];
/// Between two locks of a task. All tasks begin at the same time.
const PAUSE: Duration = Duration::from_millis(200);

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let (kind, time, work) = (Kind::Readers, bench.args.seconds, Duration::ZERO);
    for (name, processes) in PROCESSES {
        for _ in 0..bench.args.rounds {
            let contest = Contest {
                key: fresh_key(),
                tasks: READERS / processes,
                work,
                wanted: Wanted::OneName,
                pause: Pause::Fixed(PAUSE),
                time,
            };
            let urls = bench.servers.urls();
            let processes =
                Processes::start(bench, urls, kind, contest, processes as usize).await?;
            processes.go().await?;
            report.add(name, Kind::Redlock, processes.record().await?.turn(time));
            bench.clear(kind).await?;
        }
    }
    Ok(())
}
