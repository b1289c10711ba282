//! How fast a lock passes between processes of one task each, in which order, and what the waiting
//! costs the nodes.

use std::time::Duration;

use testkit::measure::Turn;
use tokio::time::sleep;

use super::contest::{Contest, Pause, Wanted};
use super::measures::{COMMANDS, NODE, SHARE};
use super::processes::Processes;
use super::{Bench, Report, fresh_key};
use crate::args::NODES;
use crate::contender::Kind;

const MILLISECOND: Duration = Duration::from_millis(1);

const PAUSES: [(&str, Pause); 5] = [
    ("dropped guards", Pause::NoneAfterDrop),
    ("no pause", Pause::None),
    ("1 ms pause", Pause::Fixed(MILLISECOND)),
    ("5 ms pause", Pause::Fixed(Duration::from_millis(5))),
    ("random pause", Pause::UpTo(Duration::from_millis(10))),
];

const OTHER_REQUESTS: [(&str, Wanted); 3] = [
    ("readers and writers", Wanted::ReadingOrWriting),
    ("two names", Wanted::TwoNames),
    ("either of two names", Wanted::EitherName),
];

/// The processes of one variant.
#[derive(Clone)]
struct Load {
    processes: usize,
    urls: Vec<String>,
    wanted: Wanted,
    work: Duration,
    pause: Pause,
}

/// Measures requests for one name.
pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let network = bench.servers.at_distance(MILLISECOND..=MILLISECOND).await;
    let usual = Load::usual(bench);
    for (fleet, nodes) in [("5 nodes", NODES), ("1 node", 1)] {
        for (distance, urls) in [("near", bench.servers.urls()), ("far", network.urls())] {
            for processes in [4, 8] {
                for (habit, pause) in PAUSES {
                    let load = Load {
                        processes,
                        urls: urls[..nodes].to_vec(),
                        pause,
                        ..usual.clone()
                    };
                    let variant = format!("{fleet}, {processes} {distance}, {habit}");
                    load.compare(bench, report, &variant).await?;
                }
            }
        }
    }
    let work = 100 * MILLISECOND;
    let load = Load { work, ..usual };
    load.compare(bench, report, "100 ms of work").await
}

/// Measures other requests, among themselves and next to requests for one name.
pub(super) async fn run_other_requests(
    bench: &Bench,
    report: &mut Report<'_>,
) -> anyhow::Result<()> {
    for (request, wanted) in OTHER_REQUESTS {
        for (habit, pause) in PAUSES {
            let load = Load {
                wanted,
                pause,
                ..Load::usual(bench)
            };
            let variant = format!("{request}, {habit}");
            load.compare(bench, report, &variant).await?;
        }
    }
    let newcomers = [
        ("a reader", Kind::Readers, Wanted::OneName),
        ("two names", Kind::Redlock, Wanted::TwoNames),
        ("the release", Kind::Release, Wanted::OneName),
    ];
    for (newcomer, kind, wanted) in newcomers {
        for (habit, pause) in PAUSES {
            let variant = format!("{newcomer} beside three writers, {habit}");
            let takes_part = bench
                .args
                .ours_and(&[Kind::Readers, Kind::Redlock])
                .contains(&kind);
            if !takes_part || !bench.args.includes_variant(&variant) {
                continue;
            }
            let load = Load {
                wanted,
                pause,
                ..Load::usual(bench)
            };
            for _ in 0..bench.args.rounds {
                report.add(
                    &variant,
                    Kind::Redlock,
                    load.turn_beside_writers(bench, kind).await?,
                );
                bench.clear(kind).await?;
            }
        }
    }
    Ok(())
}

impl Load {
    fn usual(bench: &Bench) -> Self {
        Self {
            processes: 4,
            urls: bench.servers.urls(),
            wanted: Wanted::OneName,
            work: MILLISECOND,
            pause: Pause::None,
        }
    }

    async fn compare(
        &self,
        bench: &Bench,
        report: &mut Report<'_>,
        variant: &str,
    ) -> anyhow::Result<()> {
        if !bench.args.includes_variant(variant) {
            return Ok(());
        }
        for _ in 0..bench.args.rounds {
            for kind in bench.args.ours_and(&[Kind::Rslock]) {
                report.add(variant, kind, self.turn(bench, kind).await?);
                bench.clear(kind).await?;
            }
        }
        Ok(())
    }

    fn contest(&self, time: Duration) -> Contest {
        Contest {
            key: fresh_key(),
            tasks: 1,
            wanted: self.wanted,
            work: self.work,
            pause: self.pause,
            time,
        }
    }

    /// Runs one process of this load and `kind`, while the others ask for one name.
    async fn turn_beside_writers(&self, bench: &Bench, kind: Kind) -> anyhow::Result<Turn> {
        let time = bench.args.seconds;
        let contest = self.contest(time);
        let usual = Contest {
            wanted: Wanted::OneName,
            ..contest.clone()
        };
        let start =
            |kind, contest, count| Processes::start(bench, self.urls.clone(), kind, contest, count);
        let writers = start(Kind::Redlock, usual, self.processes - 1).await?;
        let newcomer = start(kind, contest, 1).await?;
        writers.go().await?;
        newcomer.go().await?;
        let mut all = newcomer.record().await?;
        let own_locks = all.locks();
        all.add(writers.record().await?);
        let mut turn = all.turn(time);
        turn.push((SHARE, own_locks / all.locks()));
        Ok(turn)
    }

    /// Counts while the processes work: not their connecting, and not the last locks, which are
    /// granted after the time.
    async fn turn(&self, bench: &Bench, kind: Kind) -> anyhow::Result<Turn> {
        let time = bench.args.seconds;
        let contest = self.contest(time);
        let urls = self.urls.clone();
        let processes = Processes::start(bench, urls, kind, contest, self.processes).await?;
        let before = bench.servers.served_by(self.urls.len()).await?;
        processes.go().await?;
        sleep(time).await;
        let after = bench.servers.served_by(self.urls.len()).await?;
        let record = processes.record().await?;
        let commands = after.commands - before.commands;
        let processor = after.processor - before.processor;
        let mut turn = record.turn(time);
        turn.push((COMMANDS, commands / record.locks()));
        turn.push((NODE, processor / record.locks()));
        Ok(turn)
    }
}
