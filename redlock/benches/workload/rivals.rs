//! Clients in different regions ask for a free lock at the same moment. Each is next to one of
//! three nodes, so their first attempts split the nodes.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use testkit::measure::{Times, Turn};
use tokio::time::sleep;

use super::measures::{FIRST_GRANT_P50, FIRST_GRANT_P99};
use super::{Bench, Report, fresh_key};
use crate::contender::{Contender, Kind};

const KINDS: [Kind; 2] = [Kind::Redlock, Kind::Rslock];
/// The round trip to the nodes of the other regions.
const ROUND_TRIP: Duration = Duration::from_millis(80);
/// The time between the starts of two races. Each race has its own name.
const INTERVAL: Duration = Duration::from_millis(5);

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    for (variant, regions) in [("three rivals", 3), ("two rivals, one node down", 2)] {
        let mut network = bench.servers.in_other_regions(ROUND_TRIP).await;
        let mut teams = Vec::new();
        for kind in KINDS {
            let connecting = (0..regions).map(async |region| {
                let mut urls = network.urls()[..3].to_vec();
                urls[region] = bench.servers.urls().swap_remove(region);
                kind.connect(&urls, true).await
            });
            teams.push((kind, try_join_all(connecting).await?));
        }
        network.close_from(regions);
        for _ in 0..bench.args.rounds {
            for (kind, rivals) in &teams {
                report.add(variant, *kind, races(rivals, bench.args.seconds).await?);
                for rival in rivals {
                    rival.settle().await;
                }
                bench.clear(*kind).await?;
            }
        }
    }
    Ok(())
}

/// Starts races for `time`, and waits until all are over.
async fn races(rivals: &[Contender], time: Duration) -> anyhow::Result<Turn> {
    let began = Instant::now();
    let mut races = Vec::new();
    while began.elapsed() < time {
        races.push(tokio::spawn(race(rivals.to_vec())));
        sleep(INTERVAL).await;
    }
    let mut times = Times::default();
    for race in races {
        times.record(race.await??);
    }
    let round_trips = |percent| times.percentile(percent) / ROUND_TRIP.as_secs_f64();
    Ok(vec![
        (FIRST_GRANT_P50, round_trips(50)),
        (FIRST_GRANT_P99, round_trips(99)),
    ])
}

/// Lets each rival take the same lock once. Returns the time until the first one had it.
async fn race(rivals: Vec<Contender>) -> anyhow::Result<Duration> {
    let key = fresh_key();
    let began = Instant::now();
    let turns = rivals.iter().map(async |rival| {
        let held = rival.acquire(&key).await?;
        let waited = began.elapsed();
        rival.release(held).await?;
        anyhow::Ok(waited)
    });
    let waits = try_join_all(turns).await?;
    Ok(waits.into_iter().min().unwrap_or_default())
}
