//! One task that acquires and releases free locks.

use std::time::{Duration, Instant};

use testkit::measure::{Times, processor_time};

use super::figures::{Figures, Latencies};
use super::fresh_key;
use crate::contender::Contender;

/// Runs cycles on distinct keys for `time`, at least one.
pub(crate) async fn cycles(contender: &Contender, time: Duration) -> anyhow::Result<Figures> {
    let (mut acquire, mut release, mut count) = (Times::default(), Times::default(), 0_u32);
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
    Ok(Figures {
        locks: count,
        elapsed: started.elapsed().as_secs_f64(),
        processor,
        latencies: Some(Latencies {
            acquire_p50: acquire.percentile(50),
            acquire_p99: acquire.percentile(99),
            release_p50: release.percentile(50),
            release_p99: release.percentile(99),
        }),
    })
}
