//! Four processes with four tasks each compete for one key.

use std::time::Duration;

use super::contest::{Contest, Pause, Wanted};
use super::processes::Processes;
use super::{Bench, Report, fresh_key};
use crate::contender::Kind;

const PROCESSES: usize = 4;
const TASKS: u32 = 4;

const VARIANTS: [(&str, Pause); 2] = [
    ("1 ms of work", Pause::None),
    (
        "1 ms of work, 5 ms pause",
        Pause::Fixed(Duration::from_millis(5)),
    ),
];

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let time = bench.args.seconds;
    for (variant, pause) in VARIANTS {
        for _ in 0..bench.args.rounds {
            for kind in bench.args.ours_and(&[Kind::Rslock]) {
                let contest = Contest {
                    key: fresh_key(),
                    tasks: TASKS,
                    wanted: Wanted::OneName,
                    work: Duration::from_millis(1),
                    pause,
                    time,
                };
                let urls = bench.servers.urls();
                let processes = Processes::start(bench, urls, kind, contest, PROCESSES).await?;
                processes.go().await?;
                report.add(variant, kind, processes.record().await?.turn(time));
                bench.clear(kind).await?;
            }
        }
    }
    Ok(())
}
