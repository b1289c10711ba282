//! How busy 64 tasks keep 8 slots.

use std::time::{Duration, Instant};

use redlock::Redlock;
use testkit::measure::{Times, Turn};

use super::contest::work;
use super::measures::{BUSY, RATE, WAIT_P99};
use super::{Bench, Report, fresh_key};
use crate::contender::{Kind, TTL, ours};

const TASKS: u32 = 64;
const SLOTS: u32 = 8;
const WORK: Duration = Duration::from_millis(10);
/// Each manager has its own connections and queues, so it acts like a process.
const MANAGERS: [(&str, u32); 2] = [("one manager", 1), ("four managers", 4)];

/// The figures of one task.
#[derive(Default)]
struct Record {
    /// How long it held a slot before the end of the turn.
    held: Duration,
    /// The wait before each of its sections.
    waits: Vec<Duration>,
}

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let kind = Kind::Redlock;
    for (name, count) in MANAGERS {
        let mut managers = Vec::new();
        for _ in 0..count {
            managers.push(ours(&bench.servers.urls(), TTL).await?);
        }
        for _ in 0..bench.args.rounds {
            report.add(name, kind, turn(&managers, bench.args.seconds).await?);
            bench.clear(kind).await?;
        }
    }
    Ok(())
}

async fn turn(managers: &[Redlock], time: Duration) -> anyhow::Result<Turn> {
    let (key, until) = (fresh_key(), Instant::now() + time);
    let names: Vec<_> = (0..SLOTS).map(|slot| format!("{key}:{slot}")).collect();
    let start =
        |(_, redlock): (_, &Redlock)| tokio::spawn(task(redlock.clone(), names.clone(), until));
    let tasks: Vec<_> = (0..TASKS).zip(managers.iter().cycle()).map(start).collect();
    let mut all = Record::default();
    for task in tasks {
        let record = task.await??;
        all.held += record.held;
        all.waits.extend(record.waits);
    }
    let sections = f64::from(u32::try_from(all.waits.len())?);
    Ok(vec![
        (BUSY, all.held.div_duration_f64(time * SLOTS)),
        (RATE, sections / time.as_secs_f64()),
        (WAIT_P99, Times::from_iter(all.waits).percentile(99)),
    ])
}

async fn task(redlock: Redlock, names: Vec<String>, until: Instant) -> anyhow::Result<Record> {
    let mut record = Record::default();
    while Instant::now() < until {
        let asked = Instant::now();
        let guard = redlock.lock_any(&names).await?;
        let granted = Instant::now();
        if granted < until {
            work(WORK).await?;
            record.held += Instant::now().min(until) - granted;
            record.waits.push(granted - asked);
        }
        guard.release().await?;
    }
    Ok(record)
}
