//! Nodes whose round trips vary. A lock needs only the fastest three of five.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::cycles::cycles;
use super::{Bench, Report, connect};
use crate::contender::Kind;

const KINDS: [Kind; 3] = [Kind::Redlock, Kind::Bare, Kind::Rslock];
const ROUND_TRIP: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_millis(10);

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let network = bench.servers.at_distance(ROUND_TRIP).await;
    let contenders = connect(&KINDS, &network.urls(), true).await?;
    for _ in 0..bench.args.rounds {
        for (kind, contender) in &contenders {
            let figures = cycles(contender, bench.args.seconds).await?;
            report.add("1 to 10 ms", *kind, figures.turn());
            contender.settle().await;
            bench.clear(*kind).await?;
        }
    }
    Ok(())
}
