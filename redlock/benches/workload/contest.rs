//! Tasks that compete for one key.

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use testkit::measure::{Times, Turn};
use tokio::time::sleep;

use super::measures::{BUSY, LEAST, RATE, WAIT_MAX, WAIT_P50, WAIT_P99};
use crate::contender::Contender;

/// The key and the behaviour of the tasks.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Contest {
    pub(crate) key: String,
    pub(crate) tasks: u32,
    /// Between the grant and the release.
    pub(crate) work: Duration,
    /// Between the release and the next request.
    pub(crate) thought: Duration,
    pub(crate) time: Duration,
}

/// The figures of the tasks of one process.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Record {
    /// How often each task got the lock and worked.
    sections: Vec<u32>,
    /// Sum of the times held, in seconds.
    held: f64,
    /// All waits in microseconds, with the last one of each task, which ends after the time is
    /// over.
    waits: Vec<u64>,
}

/// Runs all tasks until the time is over.
pub(crate) async fn contest(contender: &Contender, contest: &Contest) -> anyhow::Result<Record> {
    let until = Instant::now() + contest.time;
    let tasks = 0..contest.tasks;
    let tasks: Vec<_> = tasks
        .map(|_| tokio::spawn(fight(contender.clone(), contest.clone(), until)))
        .collect();
    let mut all = Record::default();
    for task in tasks {
        all.add(task.await??);
    }
    Ok(all)
}

/// Works for exactly `time`. The timers of tokio have steps of a millisecond, so its sleep of 1 ms
/// takes 2 ms.
pub(super) async fn work(time: Duration) -> anyhow::Result<()> {
    Ok(tokio::task::spawn_blocking(move || std::thread::sleep(time)).await?)
}

async fn fight(contender: Contender, contest: Contest, until: Instant) -> anyhow::Result<Record> {
    let (mut sections, mut held_for, mut waits) = (0, Duration::ZERO, Vec::new());
    while Instant::now() < until {
        let asked = Instant::now();
        let held = contender.acquire(&contest.key).await?;
        let granted = Instant::now();
        waits.push(u64::try_from((granted - asked).as_micros())?);
        if !contest.work.is_zero() && granted < until {
            work(contest.work).await?;
        }
        if granted < until {
            sections += 1;
            held_for += granted.elapsed();
        }
        contender.release(held).await?;
        if !contest.thought.is_zero() {
            sleep(contest.thought).await;
        }
    }
    Ok(Record {
        sections: vec![sections],
        held: held_for.as_secs_f64(),
        waits,
    })
}

impl Record {
    /// Adds the figures of another task or process.
    pub(crate) fn add(&mut self, other: Self) {
        self.sections.extend(other.sections);
        self.held += other.held;
        self.waits.extend(other.waits);
    }

    /// The number of locks of all tasks.
    pub(crate) fn locks(&self) -> f64 {
        self.sections.iter().copied().map(f64::from).sum()
    }

    /// The figures of a turn that took `time`.
    pub(crate) fn turn(&self, time: Duration) -> Turn {
        let waits = Times::from_iter(self.waits.iter().copied().map(Duration::from_micros));
        let mean = self.locks() / self.sections.len() as f64;
        let least = self.sections.iter().copied().min().unwrap_or_default();
        vec![
            (RATE, self.locks() / time.as_secs_f64()),
            (BUSY, self.held / time.as_secs_f64()),
            (WAIT_P50, waits.percentile(50)),
            (WAIT_P99, waits.percentile(99)),
            (WAIT_MAX, waits.percentile(100)),
            (LEAST, f64::from(least) / mean),
        ]
    }
}
