//! One process that holds many leases, and a task in it that takes another lock meanwhile.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use redlock::{Guard, Redlock};
use serde::{Deserialize, Serialize};
use testkit::measure::{Times, Usage, processor_time};

use crate::contender::ours;

/// How many locks are acquired or released at the same time.
const AT_A_TIME: usize = 256;
/// The pause between two locks of the task. It is long enough to cost almost nothing.
const PACE: Duration = Duration::from_millis(10);

/// The number of leases and the times.
#[derive(Serialize, Deserialize)]
pub(crate) struct Holding {
    pub(crate) leases: u32,
    pub(crate) ttl: Duration,
    /// How long the task is alone at first.
    pub(crate) idle: Duration,
    pub(crate) hold: Duration,
}

/// The results, with times in seconds.
#[derive(Serialize, Deserialize)]
pub(crate) struct Held {
    pub(crate) acquired_in: f64,
    pub(crate) released_in: f64,
    /// Leases that ended before their release, according to their guards or to the nodes.
    pub(crate) lost: usize,
    /// Processor cores used by this process, before the leases and with them.
    pub(crate) cores_idle: f64,
    pub(crate) cores: f64,
    /// The memory of the leases. `None` if the system does not report it.
    pub(crate) bytes: Option<u64>,
    pub(crate) p99_idle: f64,
    pub(crate) p99: f64,
}

/// Acquires the leases, holds them and releases them.
pub(crate) async fn hold(urls: &[String], holding: &Holding) -> anyhow::Result<Held> {
    let redlock = ours(urls, holding.ttl).await?;
    let (p99_idle, cores_idle) = call(&redlock, holding.idle).await?;
    let before = resident_bytes();
    let started = Instant::now();
    let guards = acquire(&redlock, holding.leases).await?;
    let acquired_in = started.elapsed().as_secs_f64();
    let (p99, cores) = call(&redlock, holding.hold).await?;
    let bytes = resident_bytes()
        .zip(before)
        .map(|(after, before)| after.saturating_sub(before));
    let lost_before = guards.iter().filter(|guard| !guard.is_valid()).count();
    let started = Instant::now();
    let lost = release(guards).await;
    let released_in = started.elapsed().as_secs_f64();
    redlock.close(Duration::from_secs(30)).await;
    let lost = lost.max(lost_before);
    Ok(Held {
        acquired_in,
        released_in,
        lost,
        cores_idle,
        cores,
        bytes,
        p99_idle,
        p99,
    })
}

fn resident_bytes() -> Option<u64> {
    Usage::of(std::process::id()).map(|usage| usage.memory)
}

async fn acquire(redlock: &Redlock, leases: u32) -> anyhow::Result<Vec<Guard>> {
    // Reserves the memory at once, because the growth of the vector does not belong to the leases.
    let mut guards = Vec::with_capacity(leases as usize);
    let requests = stream::iter(0..leases)
        .map(|lease| redlock.lock(format!("bench:lease:{lease}")).into_future());
    let mut granted = requests.buffer_unordered(AT_A_TIME);
    while let Some(guard) = granted.try_next().await.context("a lease is not granted")? {
        guards.push(guard);
    }
    Ok(guards)
}

/// Releases all leases. Returns how many were lost.
async fn release(guards: Vec<Guard>) -> usize {
    let releases = stream::iter(guards)
        .map(Guard::release)
        .buffer_unordered(AT_A_TIME);
    releases
        .fold(0, async |lost, released| {
            lost + usize::from(released.is_err())
        })
        .await
}

/// Takes one lock again and again for `time`. Returns the p99 of acquiring it, and the cores that
/// the process used.
async fn call(redlock: &Redlock, time: Duration) -> anyhow::Result<(f64, f64)> {
    let (started, processor) = (Instant::now(), processor_time());
    let mut times = Times::default();
    while started.elapsed() < time {
        let asked = Instant::now();
        let guard = redlock.lock("bench:unrelated").await?;
        times.record(asked.elapsed());
        guard.release().await?;
        tokio::time::sleep(PACE).await;
    }
    let processor = processor_time().saturating_sub(processor).as_secs_f64();
    Ok((
        times.percentile(99),
        processor / started.elapsed().as_secs_f64(),
    ))
}
