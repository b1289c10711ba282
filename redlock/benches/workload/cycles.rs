//! One task that acquires and releases free locks.

use std::time::{Duration, Instant};

use super::fresh_key;
use crate::contender::Contender;
use crate::times::Times;
use crate::usage::processor_time;

/// The figures of one turn.
pub(crate) struct Cycles {
    pub(crate) count: u32,
    pub(crate) acquire: Times,
    pub(crate) release: Times,
    /// Processor time of this process for each cycle, in seconds.
    pub(crate) processor: f64,
}

/// Runs cycles on distinct keys for `time`, at least one.
pub(crate) async fn cycles(contender: &Contender, time: Duration) -> anyhow::Result<Cycles> {
    let (mut acquire, mut release, mut count) = (Times::new(), Times::new(), 0_u32);
    let (started, processor) = (Instant::now(), processor_time());
    while count == 0 || started.elapsed() < time {
        let key = fresh_key();
        let asked = Instant::now();
        let held = contender.acquire(&key).await?;
        let granted = Instant::now();
        contender.release(held).await?;
        release.record(granted.elapsed());
        acquire.record(granted - asked);
        count += 1;
    }
    let processor = processor_time().saturating_sub(processor).as_secs_f64() / f64::from(count);
    Ok(Cycles {
        count,
        acquire,
        release,
        processor,
    })
}
