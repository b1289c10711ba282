//! Free locks beside 1,000 readers of another key, which hold it and are renewed.

use std::time::Duration;

use anyhow::ensure;
use redlock::{Guard, Redlock};

use super::cycles::cycles;
use super::{Bench, fresh_key};
use crate::contender::{Kind, ours};
use crate::sheet::{Sheet, Turn};
use crate::table::{Report, Row, Unit};

const READERS: usize = 1_000;
/// The default, because it decides how often readers are renewed.
const TTL: Duration = Duration::from_secs(10);
const KIND: Kind = Kind::Redlock;

/// How many processes the readers are in, and the names of its p50 and p99.
struct Crowd {
    processes: usize,
    measures: [&'static str; 2],
}

const CROWDS: [Crowd; 3] = [
    Crowd {
        processes: 0,
        measures: ["no readers: acquire p50", "no readers: acquire p99"],
    },
    Crowd {
        processes: 1,
        measures: ["one process: acquire p50", "one process: acquire p99"],
    },
    Crowd {
        processes: 250,
        measures: ["250 processes: acquire p50", "250 processes: acquire p99"],
    },
];

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    let urls = bench.servers.urls();
    let contender = KIND.connect(&urls, false).await?;
    let readers = ours(&urls, TTL).await?;
    // Long enough for a renewal of every reader, unless the run is a short trial.
    let time = bench.args.seconds.mul_f64(3.5);
    let mut sheet = Sheet::default();
    for _ in 0..bench.args.rounds {
        let mut turn = Turn::new();
        for crowd in &CROWDS {
            let guards = read(&readers, crowd.processes, time).await?;
            let times = cycles(&contender, time).await?.acquire;
            ensure!(guards.iter().all(|it| it.is_valid()), "a reader was lost");
            let [p50, p99] = crowd.measures;
            turn.insert(p50, times.percentile(50.0));
            turn.insert(p99, times.percentile(99.0));
            drop(guards);
            readers.close(2 * TTL).await;
            contender.settle().await;
            bench.clear(KIND, report).await?;
        }
        sheet.add(KIND, turn);
    }
    for crowd in &CROWDS {
        for (measure, usual) in crowd.measures.into_iter().zip(CROWDS[0].measures) {
            let row = Row::new(measure, KIND, sheet.median(KIND, measure), Unit::Seconds);
            let ratio = sheet.ratio((KIND, measure), (KIND, usual));
            report.rows.push(row.ratio(ratio, "no readers"));
        }
    }
    report.notes.push(format!(
        "each measure takes {time:.1?}; one reader with an owner of its own stands for the four \
         readers of one of 250 processes, because it costs the nodes the same"
    ));
    Ok(())
}

/// Returns the readers of this many `processes`. They come evenly during `time`, so that their
/// renewals do too.
async fn read(redlock: &Redlock, processes: usize, time: Duration) -> anyhow::Result<Vec<Guard>> {
    let key = fresh_key();
    let count = if processes == 1 { READERS } else { processes };
    let mut guards = Vec::with_capacity(count);
    let start = tokio::time::Instant::now();
    for number in 0..count {
        tokio::time::sleep_until(start + time.mul_f64(number as f64 / count as f64)).await;
        let mut request = redlock.lock_shared(&key);
        if processes > 1 {
            request = request.owner(format!("process {number}"));
        }
        guards.push(request.await?);
    }
    Ok(guards)
}
