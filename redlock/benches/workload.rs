//! The workloads, one file each.

mod beside_readers;
mod cluster;
mod contended_processes;
mod contended_tasks;
pub(crate) mod contest;
mod cycles;
mod distant_nodes;
mod free_lock;
mod handover;
mod hung_nodes;
pub(crate) mod leases;
mod many_leases;
mod processes;
mod readers;
mod recovery;
mod scoped_lock;
mod slots;
mod throughput;
mod uneven_nodes;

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
    let title = format!("{}: {} ({runtime})", workload.name(), workload.subject());
    let mut report = Report::new(title);
    match workload {
        Workload::FreeLock => free_lock::run(bench, &mut report).await?,
        Workload::Throughput => throughput::run(bench, &mut report).await?,
        Workload::ContendedTasks => contended_tasks::run(bench, &mut report).await?,
        Workload::ContendedProcesses => contended_processes::run(bench, &mut report).await?,
        Workload::HungNodes => hung_nodes::run(bench, &mut report).await?,
        Workload::ManyLeases => many_leases::run(bench, &mut report).await?,
        Workload::DistantNodes => distant_nodes::run(bench, &mut report).await?,
        Workload::Handover => handover::run(bench, &mut report).await?,
        Workload::Readers => readers::run(bench, &mut report).await?,
        Workload::Slots => slots::run(bench, &mut report).await?,
        Workload::ScopedLock => scoped_lock::run(bench, &mut report).await?,
        Workload::UnevenNodes => uneven_nodes::run(bench, &mut report).await?,
        Workload::Cluster => cluster::run(bench, &mut report).await?,
        Workload::Recovery => recovery::run(bench, &mut report).await?,
        Workload::BesideReaders => beside_readers::run(bench, &mut report).await?,
    }
    if workload != Workload::ManyLeases {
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
