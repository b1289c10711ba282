//! A job that takes longer than its lease, and one that loses it.
//!
//! The lease is short, so other clients soon notice a dead process. Renewals keep the lease alive
//! for as long as the job runs. If the lock is lost, the job is cancelled at its next await. A job
//! that is paused or busy can reach that await after the next holder has started, and a request
//! that it has sent can still arrive, so protect your data as `fenced_write.rs` does.
//!
//! Run it with `cargo run -p examples --example long_job`. Set `REDLOCK_NODES` to use your own
//! nodes.

mod nodes;

use std::time::Duration;

use nodes::Nodes;
use redlock::{LossReason, RunError};
use tokio::time::{Instant, sleep};

/// If a process dies, its lock remains for this long.
const TTL: Duration = Duration::from_secs(2);
const STEP_DURATION: Duration = Duration::from_millis(100);

/// The result of the example.
#[derive(Debug)]
pub(crate) struct LessonResult {
    /// How long the finished job took: two leases.
    pub(crate) took: Duration,
    /// The reason why the other job was cancelled.
    pub(crate) lost: LossReason,
    /// How many steps the other job had done.
    pub(crate) steps: u32,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let LessonResult { took, lost, steps } = lesson().await?;
    println!(
        "the first job ended after {took:?}, the second was cancelled after {steps} steps: {lost}"
    );
    Ok(())
}

pub(crate) async fn lesson() -> anyhow::Result<LessonResult> {
    let nodes = Nodes::from_env_or_start().await?;
    let redlock = nodes.builder().ttl(TTL).build()?;

    println!("a job of {:?} under a lease of {TTL:?}", 2 * TTL);
    let started = Instant::now();
    redlock
        .lock("report:daily")
        .run(async |lease| {
            while started.elapsed() < 2 * TTL {
                sleep(STEP_DURATION).await;
            }
            println!("done, and the lease lasts another {:?}", lease.validity());
        })
        .await?;
    let took = started.elapsed();

    // The second job never ends on its own. If this example started the nodes, the job pauses them,
    // and so loses the lock. Otherwise `max_hold` ends the lock.
    let request = redlock.lock("report:endless");
    let request = if nodes.own.is_empty() {
        request.max_hold(2 * TTL)
    } else {
        request
    };
    let mut steps = 0;
    let endless = request.run(async |_lease| {
        if !nodes.own.is_empty() {
            println!("two of three nodes stop responding; the job does not know");
        }
        for node in nodes.own.iter().take(2) {
            if let Err(error) = node.pause().await {
                println!("{error}");
            }
        }
        loop {
            sleep(STEP_DURATION).await;
            steps += 1;
        }
    });
    let lost = match endless.await {
        Err(RunError::Lost(reason)) => reason,
        Err(error) => return Err(error.into()),
        Ok(()) => anyhow::bail!("an endless job has ended"),
    };
    redlock.close(Duration::from_secs(1)).await;
    Ok(LessonResult { took, lost, steps })
}
