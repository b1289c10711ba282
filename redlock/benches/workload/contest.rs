//! Tasks that compete for one key.

use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};
use testkit::measure::{Times, Turn};
use tokio::time::sleep;

use super::measures::{BUSY, LEAST, OVERTAKING, RATE, WAIT_MAX, WAIT_MEAN, WAIT_P50, WAIT_P99};
use crate::contender::{Contender, Held};

/// The key and the behaviour of the tasks.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Contest {
    pub(crate) key: String,
    pub(crate) tasks: u32,
    pub(crate) wanted: Wanted,
    /// Between the grant and the release.
    pub(crate) work: Duration,
    pub(crate) pause: Pause,
    pub(crate) time: Duration,
}

/// What a task asks for.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Wanted {
    OneName,
    /// A shared lock in half of its requests. `rslock` has none, so it reads under an exclusive
    /// one.
    ReadingOrWriting,
    /// The key and a second one. `rslock` takes only the key, which protects both.
    TwoNames,
    /// The key or a second one. `rslock` picks one at random.
    EitherName,
}

/// What a task does between its work and its next request.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Pause {
    /// It drops the guard, and asks again at once.
    NoneAfterDrop,
    /// It awaits the release, and asks again at once.
    None,
    /// It awaits the release, and sleeps for this time.
    Fixed(Duration),
    /// It awaits the release, and sleeps for a random time up to this one.
    UpTo(Duration),
}

/// The figures of the tasks of one process.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Record {
    /// How often each task got the lock and worked.
    sections: Vec<u32>,
    /// Sum of the times held, in seconds.
    held: f64,
    /// All waits, with the last one of each task, which ends after the time is over.
    waits: Vec<Wait>,
}

/// One request, by the clock that all processes share.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Wait {
    asked: SystemTime,
    granted: SystemTime,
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
        let asked = SystemTime::now();
        let held = contest.wanted.acquire(&contender, &contest.key).await?;
        let start = Instant::now();
        let granted = SystemTime::now();
        waits.push(Wait { asked, granted });
        if !contest.work.is_zero() && start < until {
            work(contest.work).await?;
        }
        if start < until {
            sections += 1;
            held_for += start.elapsed();
        }
        contest.pause.release_and_pause(&contender, held).await?;
    }
    Ok(Record {
        sections: vec![sections],
        held: held_for.as_secs_f64(),
        waits,
    })
}

impl Wanted {
    async fn acquire(self, contender: &Contender, key: &str) -> anyhow::Result<Held> {
        let both = || [key.to_owned(), format!("{key}:second")];
        let request = match (self, contender) {
            (Self::ReadingOrWriting, Contender::Redlock(ours)) if rand::random() => {
                ours.lock_shared(key)
            }
            (Self::TwoNames, Contender::Redlock(ours)) => ours.lock(both()),
            (Self::EitherName, Contender::Redlock(ours)) => ours.lock_any(both()),
            (Self::EitherName, _) => {
                let name = rand::random_range(0..2);
                return contender.acquire(&both()[name]).await;
            }
            _ => return contender.acquire(key).await,
        };
        Ok(Held::Redlock(request.await?))
    }
}

impl Pause {
    async fn release_and_pause(self, contender: &Contender, held: Held) -> anyhow::Result<()> {
        let time = match self {
            Self::NoneAfterDrop => return contender.end_scope(held).await,
            Self::None => return contender.release(held).await,
            Self::Fixed(time) => time,
            Self::UpTo(longest) => rand::random_range(Duration::ZERO..=longest),
        };
        contender.release(held).await?;
        sleep(time).await;
        Ok(())
    }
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
        let length = |wait: &Wait| wait.granted.duration_since(wait.asked).unwrap_or_default();
        let waits = Times::from_iter(self.waits.iter().map(length));
        let requests = self.waits.len() as f64;
        let mean = self.locks() / self.sections.len() as f64;
        let least = self.sections.iter().copied().min().unwrap_or_default();
        vec![
            (RATE, self.locks() / time.as_secs_f64()),
            (BUSY, self.held / time.as_secs_f64()),
            (WAIT_MEAN, waits.mean()),
            (WAIT_P50, waits.percentile(50)),
            (WAIT_P99, waits.percentile(99)),
            (WAIT_MAX, waits.percentile(100)),
            (OVERTAKING, self.overtaking_grants() as f64 / requests),
            (LEAST, f64::from(least) / mean),
        ]
    }

    /// Counts the grants that came while an older request was still waiting.
    fn overtaking_grants(&self) -> usize {
        let mut waits = self.waits.clone();
        waits.sort_by_key(|wait| wait.asked);
        let mut latest_grant = SystemTime::UNIX_EPOCH;
        let overtakes = |wait: &&Wait| {
            latest_grant = latest_grant.max(wait.granted);
            wait.granted < latest_grant
        };
        waits.iter().filter(overtakes).count()
    }
}
