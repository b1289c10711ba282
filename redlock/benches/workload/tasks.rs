//! Many tasks that acquire and release free locks.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use testkit::measure::processor_time;

use super::figures::Figures;
use super::fresh_key;
use crate::contender::{Contender, TTL};

/// The number of different ttls with [`Habit::SeveralTtls`].
const TTLS: u32 = 4;

/// How the tasks use their locks.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Habit {
    /// Each lock has a new name, and the task awaits its release. Every other habit differs in one
    /// point.
    NewNames,
    RecurringNames,
    TryLock,
    DroppedGuards,
    SeveralTtls,
}

impl Habit {
    /// The name in the tables.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::NewNames => "new names",
            Self::RecurringNames => "recurring names",
            Self::TryLock => "try_lock",
            Self::DroppedGuards => "dropped guards",
            Self::SeveralTtls => "several ttls",
        }
    }
}

/// Runs `count` tasks for `time`.
pub(super) async fn tasks(
    contender: &Contender,
    habit: Habit,
    count: u32,
    time: Duration,
) -> anyhow::Result<Figures> {
    let started = Instant::now();
    let before = processor_time();
    let spawn = |number| tokio::spawn(task(contender.clone(), habit, number, started + time));
    let mut locks = 0;
    for task in (0..count).map(spawn).collect::<Vec<_>>() {
        locks += task.await??;
    }
    let processor = processor_time().saturating_sub(before);
    Ok(Figures {
        locks,
        elapsed: started.elapsed().as_secs_f64(),
        processor: processor.as_secs_f64() / f64::from(locks),
        latencies: None,
    })
}

/// Returns the number of locks, at least one.
async fn task(
    contender: Contender,
    habit: Habit,
    number: u32,
    until: Instant,
) -> anyhow::Result<u32> {
    let mut key = fresh_key();
    let mut locks = 0;
    while locks == 0 || Instant::now() < until {
        let held = match habit {
            Habit::TryLock => {
                let held = contender.try_acquire(&key).await;
                held.context("a free lock was not granted")?
            }
            Habit::SeveralTtls => {
                let ttl = TTL - Duration::from_secs((number % TTLS).into());
                contender.acquire_for(&key, ttl).await?
            }
            _ => contender.acquire(&key).await?,
        };
        if habit == Habit::DroppedGuards {
            contender.end_scope(held).await?;
        } else {
            contender.release(held).await?;
        }
        if habit != Habit::RecurringNames {
            key = fresh_key();
        }
        locks += 1;
    }
    Ok(locks)
}
