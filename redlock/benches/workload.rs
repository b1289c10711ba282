//! The workloads, one file each.

mod beside_readers;
mod cluster;
mod comparison;
mod contended_processes;
mod contended_tasks;
mod contest;
mod cycles;
mod distant_nodes;
// Releases that lack `distribute` are measured without this feature.
#[cfg(feature = "internals")]
mod distribute;
mod figures;
mod free;
mod free_lock;
mod handover;
mod hung_nodes;
mod leases;
mod many_leases;
pub(crate) mod measures;
mod processes;
mod readers;
mod recovery;
mod rivals;
mod scoped_lock;
mod sick_nodes;
mod slots;
mod tasks;
mod throughput;
mod uneven_nodes;
pub(crate) mod worker;

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use testkit::measure::{Sheet, Turn};

use crate::args::{Args, Workload};
use crate::contender::{Contender, Kind};
use crate::servers::Servers;

/// The settings and the nodes, shared by all workloads.
pub(crate) struct Bench {
    pub(crate) args: Args,
    pub(crate) servers: Servers,
    /// The lock keys that contenders other than `rslock` have left on the nodes.
    pub(crate) left_keys: AtomicUsize,
}

/// The part of the sheet that belongs to one workload.
pub(crate) struct Report<'a> {
    workload: &'a str,
    sheet: &'a mut Sheet,
}

/// Runs one workload.
pub(crate) async fn run(
    bench: &Bench,
    workload: Workload,
    report: &mut Report<'_>,
) -> anyhow::Result<()> {
    match workload {
        Workload::FreeLock => free_lock::run(bench, report).await,
        Workload::Throughput => throughput::run(bench, report).await,
        Workload::Habits => throughput::run_habits(bench, report).await,
        Workload::ContendedTasks => contended_tasks::run(bench, report).await,
        Workload::ContendedProcesses => contended_processes::run(bench, report).await,
        Workload::HungNodes => hung_nodes::run(bench, report).await,
        Workload::ManyLeases => many_leases::run(bench, report).await,
        Workload::DistantNodes => distant_nodes::run(bench, report).await,
        Workload::Handover => handover::run(bench, report).await,
        Workload::OtherRequests => handover::run_other_requests(bench, report).await,
        Workload::Rivals => rivals::run(bench, report).await,
        Workload::SickNodes => sick_nodes::run(bench, report).await,
        Workload::Readers => readers::run(bench, report).await,
        Workload::Slots => slots::run(bench, report).await,
        Workload::ScopedLock => scoped_lock::run(bench, report).await,
        Workload::UnevenNodes => uneven_nodes::run(bench, report).await,
        Workload::Cluster => cluster::run(bench, report).await,
        Workload::Recovery => recovery::run(bench, report).await,
        #[cfg(feature = "internals")]
        Workload::Distribute => distribute::run(bench, report).await,
        Workload::BesideReaders => beside_readers::run(bench, report).await,
    }
}

impl<'a> Report<'a> {
    pub(crate) fn new(workload: &'a str, sheet: &'a mut Sheet) -> Self {
        Self { workload, sheet }
    }

    /// Adds the next round of a contender in a variant of the workload.
    fn add(&mut self, variant: &str, kind: Kind, turn: Turn) {
        let scene = format!("{}: {variant}", self.workload);
        self.sheet.add(&scene, kind.name(), turn);
    }
}

impl Bench {
    /// Connects contenders, in the order of their turns.
    async fn connect(&self, kinds: &[Kind]) -> anyhow::Result<Vec<(Kind, Contender)>> {
        connect(kinds, &self.servers.urls(), false).await
    }

    /// Ends a turn: counts the lock keys that stay on the nodes, and empties the nodes.
    async fn clear(&self, kind: Kind) -> anyhow::Result<()> {
        self.count_left(kind, self.servers.drained().await?);
        Ok(())
    }

    /// Reports lock keys that a contender has left behind.
    fn count_left(&self, kind: Kind, keys: usize) {
        if keys > 0 {
            eprintln!("{} has left {keys} lock keys on the nodes", kind.name());
        }
        if kind != Kind::Rslock {
            self.left_keys.fetch_add(keys, Ordering::Relaxed);
        }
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
