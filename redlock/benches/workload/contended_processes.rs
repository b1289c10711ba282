//! Four processes with four tasks each compete for one key.

use std::time::Duration;

use super::contest::Contest;
use super::processes::Processes;
use super::{Bench, Report, fresh_key};
use crate::contender::Kind;

const KINDS: [Kind; 2] = [Kind::Redlock, Kind::Rslock];
const PROCESSES: usize = 4;
const TASKS: u32 = 4;

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    for _ in 0..bench.args.rounds {
        for kind in KINDS {
            let contest = Contest {
                key: fresh_key(),
                tasks: TASKS,
                work: Duration::from_millis(1),
                thought: Duration::ZERO,
                time: bench.args.seconds,
            };
            let urls = bench.servers.urls();
            let processes = Processes::start(bench, urls, kind, contest, PROCESSES).await?;
            processes.go().await?;
            report.add(
                "1 ms of work",
                kind,
                processes.record().await?.turn(bench.args.seconds),
            );
            bench.clear(kind).await?;
        }
    }
    Ok(())
}
