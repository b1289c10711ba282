//! Nodes whose answers vary. A lock needs only the fastest three of five.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::cycles::cycles;
use super::{Bench, connect};
use crate::contender::Kind;
use crate::sheet::{Sheet, Turn};
use crate::table::{Report, Row, Unit};

const KINDS: [Kind; 3] = [Kind::Redlock, Kind::Floor, Kind::Rslock];
const ROUND_TRIP: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_millis(10);
const MEASURES: [&str; 2] = ["acquire p50", "release p50"];

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    let network = bench.servers.at_distance(ROUND_TRIP)?;
    let contenders = connect(&KINDS, network.urls(), true).await?;
    let mut sheet = Sheet::default();
    for _ in 0..bench.args.rounds {
        for (kind, contender) in &contenders {
            let cycles = cycles(contender, bench.args.seconds).await?;
            let times = [cycles.acquire, cycles.release].map(|times| times.percentile(50.0));
            sheet.add(*kind, Turn::from_iter(MEASURES.into_iter().zip(times)));
            contender.settle().await;
            bench.clear(*kind, report).await?;
        }
    }
    for measure in MEASURES {
        for kind in KINDS {
            let row = Row::new(measure, kind, sheet.median(kind, measure), Unit::Seconds);
            let ratio = sheet.ratio((kind, measure), (Kind::Rslock, measure));
            report.rows.push(row.ratio(ratio, "rslock"));
        }
    }
    let note = "each answer has a delay of its own, evenly spread, and keeps its order";
    report.notes.push(note.to_owned());
    Ok(())
}
