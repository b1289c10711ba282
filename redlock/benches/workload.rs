//! The workloads, one file each.

pub(crate) mod contest;
mod cycles;
pub(crate) mod leases;
mod processes;
mod w1;
mod w10;
mod w11;
mod w12;
mod w2;
mod w3;
mod w3p;
mod w4;
mod w5;
mod w6;
mod w7;
mod w8;
mod w9;

use std::sync::atomic::{AtomicU64, Ordering};

use crate::args::{Args, Workload};
use crate::contender::{Contender, Kind};
use crate::servers::Servers;
use crate::table::Report;

/// The settings and the nodes, shared by all workloads.
pub(crate) struct Bench {
    pub(crate) args: Args,
    pub(crate) servers: Servers,
}

/// Runs one workload.
pub(crate) async fn run(bench: &Bench, workload: Workload) -> anyhow::Result<Report> {
    let runtime = if bench.args.current_thread {
        "current-thread runtime"
    } else {
        "2 workers"
    };
    let title = format!(
        "{}: {} ({runtime})",
        workload.name().to_uppercase(),
        workload.subject()
    );
    let mut report = Report::new(title);
    match workload {
        Workload::W1 => w1::run(bench, &mut report).await?,
        Workload::W2 => w2::run(bench, &mut report).await?,
        Workload::W3 => w3::run(bench, &mut report).await?,
        Workload::W3p => w3p::run(bench, &mut report).await?,
        Workload::W4 => w4::run(bench, &mut report).await?,
        Workload::W5 => w5::run(bench, &mut report).await?,
        Workload::W6 => w6::run(bench, &mut report).await?,
        Workload::W7 => w7::run(bench, &mut report).await?,
        Workload::W8 => w8::run(bench, &mut report).await?,
        Workload::W9 => w9::run(bench, &mut report).await?,
        Workload::W10 => w10::run(bench, &mut report).await?,
        Workload::W11 => w11::run(bench, &mut report).await?,
        Workload::W12 => w12::run(bench, &mut report).await?,
    }
    if workload != Workload::W5 {
        let (rounds, seconds) = (bench.args.rounds, bench.args.seconds.as_secs_f64());
        report.notes.push(format!(
            "medians over {rounds} interleaved rounds, {seconds} s a turn"
        ));
    }
    Ok(report)
}

impl Bench {
    /// Connects contenders, in the order of their turns.
    async fn connect(&self, kinds: &[Kind]) -> anyhow::Result<Vec<(Kind, Contender)>> {
        connect(kinds, &self.servers.urls(), false).await
    }

    /// Counts the lock keys that are on the nodes now.
    async fn count_left(&self, kind: Kind, report: &mut Report) -> anyhow::Result<()> {
        *report.orphans.entry(kind).or_default() += self.servers.lock_keys().await?;
        Ok(())
    }

    /// Ends a turn: counts the lock keys that stay on the nodes, and empties the nodes.
    async fn clear(&self, kind: Kind, report: &mut Report) -> anyhow::Result<()> {
        let left = self.servers.drained().await?;
        *report.orphans.entry(kind).or_default() += left;
        Ok(())
    }
}

/// Connects contenders to the nodes at `urls`, in the order of their turns.
async fn connect(
    kinds: &[Kind],
    urls: &[String],
    far: bool,
) -> anyhow::Result<Vec<(Kind, Contender)>> {
    let mut contenders = Vec::with_capacity(kinds.len());
    for kind in kinds {
        contenders.push((*kind, kind.connect(urls, far).await?));
    }
    Ok(contenders)
}

/// Returns an unused key.
fn fresh_key() -> String {
    static USED: AtomicU64 = AtomicU64::new(0);
    format!("bench:{}", USED.fetch_add(1, Ordering::Relaxed))
}
