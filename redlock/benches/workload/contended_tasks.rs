//! Sixteen tasks of one process compete for one key.

use std::time::Duration;

use super::contest::{Contest, Pause, Wanted, contest};
use super::{Bench, Report, fresh_key};
use crate::contender::Kind;

const KINDS: [Kind; 2] = [Kind::Redlock, Kind::Rslock];
const TASKS: u32 = 16;

/// The behaviour of the tasks.
struct Variant {
    name: &'static str,
    work: Duration,
    pause: Pause,
}

const VARIANTS: [Variant; 3] = [
    Variant {
        name: "1 ms of work",
        work: Duration::from_millis(1),
        pause: Pause::None,
    },
    Variant {
        name: "no work",
        work: Duration::ZERO,
        pause: Pause::None,
    },
    Variant {
        name: "1 ms of work, 5 ms pause",
        work: Duration::from_millis(1),
        pause: Pause::Fixed(Duration::from_millis(5)),
    },
];

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let contenders = bench.connect(&KINDS).await?;
    for variant in &VARIANTS {
        for _ in 0..bench.args.rounds {
            for (kind, contender) in &contenders {
                let terms = Contest {
                    key: fresh_key(),
                    tasks: TASKS,
                    wanted: Wanted::OneName,
                    work: variant.work,
                    pause: variant.pause,
                    time: bench.args.seconds,
                };
                let record = contest(contender, &terms).await?;
                report.add(variant.name, *kind, record.turn(terms.time));
                contender.settle().await;
                bench.clear(*kind).await?;
            }
        }
    }
    Ok(())
}
