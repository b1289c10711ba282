//! How busy 64 tasks keep 8 slots.

use std::time::{Duration, Instant};

use redlock::Redlock;

use super::contest::{SECTIONS, WAITS, work};
use super::{Bench, fresh_key};
use crate::args::TTL;
use crate::contender::{Kind, ours};
use crate::sheet::{Sheet, Turn};
use crate::table::{Report, Row, Unit};
use crate::times::Times;

const TASKS: u32 = 64;
const SLOTS: u32 = 8;
const WORK: Duration = Duration::from_millis(10);
/// Each manager has its own connections and queues, so it acts like a process.
const MANAGERS: [(&str, u32); 2] = [("one manager", 1), ("four managers", 4)];
const BUSY: &str = "slots busy";
const MEASURES: [(&str, Unit); 3] = [
    (BUSY, Unit::Share),
    (SECTIONS, Unit::PerSecond),
    (WAITS[1], Unit::Seconds),
];

/// The figures of one task.
#[derive(Default)]
struct Record {
    /// How long it held a slot before the end of the turn.
    held: Duration,
    /// The wait before each of its sections.
    waits: Vec<Duration>,
}

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    let kind = Kind::Redlock;
    for (name, count) in MANAGERS {
        let mut managers = Vec::new();
        for _ in 0..count {
            managers.push(ours(&bench.servers.urls(), TTL).await?);
        }
        let mut sheet = Sheet::default();
        for _ in 0..bench.args.rounds {
            sheet.add(kind, turn(&managers, bench.args.seconds).await?);
            bench.clear(kind, report).await?;
        }
        report.rows.extend(MEASURES.map(|(measure, unit)| {
            let median = sheet.median(kind, measure);
            Row::new(format!("{name}: {measure}"), kind, median, unit)
        }));
    }
    let note = format!("each section has {} ms of work", WORK.as_millis());
    report.notes.push(note);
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
    Ok(Turn::from([
        (BUSY, all.held.div_duration_f64(time * SLOTS)),
        (SECTIONS, sections / time.as_secs_f64()),
        (WAITS[1], Times::from_iter(all.waits).percentile(99.0)),
    ]))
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
