//! Free locks beside 1,000 readers of another key, which hold it and are renewed.

use std::time::Duration;

use anyhow::ensure;
use redlock::{Guard, Redlock};

use super::cycles::cycles;
use super::{Bench, Report, fresh_key};
use crate::contender::{Kind, ours};

const READERS: usize = 1_000;
/// The default, because it decides how often readers are renewed.
const TTL: Duration = Duration::from_secs(10);
const KIND: Kind = Kind::Redlock;

/// The numbers of processes that the readers are in.
const CROWDS: [(&str, usize); 3] = [
    ("no readers", 0),
    ("one process", 1),
    ("250 processes", 250),
];

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let urls = bench.servers.urls();
    let contender = KIND.connect(&urls, false).await?;
    let readers = ours(&urls, TTL).await?;
    // Long enough for a renewal of every reader, unless the run is a short trial.
    let time = bench.args.seconds.mul_f64(3.5);
    for _ in 0..bench.args.rounds {
        for (name, processes) in CROWDS {
            let guards = read(&readers, processes, time).await?;
            report.add(name, KIND, cycles(&contender, time).await?.turn());
            ensure!(guards.iter().all(|it| it.is_valid()), "a reader was lost");
            drop(guards);
            readers.close(2 * TTL).await;
            contender.settle().await;
            bench.clear(KIND).await?;
        }
    }
    Ok(())
}

/// Returns the readers of this many `processes`. They come evenly during `time`, so that their
/// renewals do too. One reader with its own owner stands for all readers of a process, because it
/// costs the nodes the same.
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
