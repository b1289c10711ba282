//! How soon a burst of requests for free keys is served after its only server has hung.

use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use super::measures::SERVED;
use super::{Bench, Report, fresh_key};
use crate::contender::{Contender, Kind};

const WAITERS: usize = 3_000;
const HANG: Duration = Duration::from_secs(2);

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let kind = Kind::Redlock;
    let contender = kind.connect(&bench.servers.urls()[..1], false).await?;
    for _ in 0..bench.args.rounds {
        let undisturbed = served(Instant::now(), burst(&contender)).await?;
        bench.servers.pause(0).await?;
        let waiters = burst(&contender);
        tokio::time::sleep(HANG).await;
        bench.servers.resume().await?;
        let after_hang = served(Instant::now(), waiters).await?;
        report.add("undisturbed", kind, vec![(SERVED, undisturbed)]);
        report.add("after a hang", kind, vec![(SERVED, after_hang)]);
        contender.settle().await;
        bench.clear(kind).await?;
    }
    Ok(())
}

/// Starts tasks that each acquire and release a key of their own.
fn burst(contender: &Contender) -> JoinSet<anyhow::Result<()>> {
    let cycle = |contender: Contender| async move {
        let held = contender.acquire(&fresh_key()).await?;
        contender.release(held).await
    };
    (0..WAITERS).map(|_| cycle(contender.clone())).collect()
}

/// Waits for all `tasks`, and returns the seconds from `since`.
async fn served(since: Instant, mut tasks: JoinSet<anyhow::Result<()>>) -> anyhow::Result<f64> {
    while let Some(ended) = tasks.join_next().await {
        ended??;
    }
    Ok(since.elapsed().as_secs_f64())
}
