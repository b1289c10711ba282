//! A function that takes a lock, works, and returns.

use std::time::{Duration, Instant};

use testkit::measure::{Times, Turn};

use super::measures::SCOPE;
use super::{Bench, Report, connect, fresh_key};
use crate::contender::{Contender, Kind};

const KINDS: [Kind; 2] = [Kind::Redlock, Kind::Rslock];
const WORK: Duration = Duration::from_millis(1);
const DISTANCE: Duration = Duration::from_millis(1);

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let network = bench.servers.at_distance(DISTANCE..=DISTANCE).await;
    let places = [
        ("loopback", bench.connect(&KINDS).await?),
        ("1 ms away", connect(&KINDS, &network.urls(), true).await?),
    ];
    for (place, contenders) in places {
        for _ in 0..bench.args.rounds {
            for (kind, contender) in &contenders {
                report.add(place, *kind, turn(contender, bench.args.seconds).await?);
                contender.settle().await;
                bench.clear(*kind).await?;
            }
        }
    }
    Ok(())
}

async fn turn(contender: &Contender, time: Duration) -> anyhow::Result<Turn> {
    let (started, mut added) = (Instant::now(), Times::default());
    while started.elapsed() < time {
        let (key, called) = (fresh_key(), Instant::now());
        let held = contender.acquire(&key).await?;
        let granted = Instant::now();
        tokio::time::sleep(WORK).await;
        let worked = granted.elapsed();
        contender.end_scope(held).await?;
        added.record(called.elapsed() - worked);
    }
    Ok(vec![(SCOPE, added.percentile(50))])
}
