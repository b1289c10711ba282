//! A function that takes a lock, works, and returns.

use std::time::{Duration, Instant};

use super::{Bench, connect, fresh_key};
use crate::contender::{Contender, Kind};
use crate::sheet::{Sheet, Turn};
use crate::table::{Report, Row, Unit};
use crate::times::Times;

const KINDS: [Kind; 2] = [Kind::Redlock, Kind::Rslock];
const WORK: Duration = Duration::from_millis(1);
const DISTANCE: Duration = Duration::from_millis(1);
const ADDED: &str = "time beside the work p50";

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    let network = bench.servers.at_distance(DISTANCE..=DISTANCE)?;
    let places = [
        ("loopback", bench.connect(&KINDS).await?),
        ("1 ms", connect(&KINDS, network.urls(), true).await?),
    ];
    for (place, contenders) in places {
        let mut sheet = Sheet::default();
        for _ in 0..bench.args.rounds {
            for (kind, contender) in &contenders {
                sheet.add(*kind, turn(contender, bench.args.seconds).await?);
                contender.settle().await;
                bench.clear(*kind, report).await?;
            }
        }
        for kind in KINDS {
            let time = sheet.median(kind, ADDED);
            let ratio = sheet.ratio((kind, ADDED), (Kind::Rslock, ADDED));
            let row = Row::new(format!("{place}: {ADDED}"), kind, time, Unit::Seconds);
            report.rows.push(row.ratio(ratio, "rslock"));
        }
    }
    let note = "one task calls the function again and again; its work is to wait for 1 ms";
    report.notes.push(note.to_owned());
    Ok(())
}

async fn turn(contender: &Contender, time: Duration) -> anyhow::Result<Turn> {
    let (started, mut added) = (Instant::now(), Times::new());
    while started.elapsed() < time {
        let (key, called) = (fresh_key(), Instant::now());
        let held = contender.acquire(&key).await?;
        let granted = Instant::now();
        tokio::time::sleep(WORK).await;
        let worked = granted.elapsed();
        contender.end_scope(held).await?;
        added.record(called.elapsed() - worked);
    }
    Ok(Turn::from([(ADDED, added.percentile(50.0))]))
}
