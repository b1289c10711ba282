//! The command line.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};

use crate::contender::Kind;

/// The number of nodes.
pub(crate) const NODES: usize = 5;

/// Measures `redlock` against `rslock` and against a bare lock.
#[derive(Debug, Parser)]
#[command(name = "locks", args_override_self = true)]
pub(crate) struct Args {
    /// What to measure [default: all of them]
    workloads: Vec<Workload>,
    /// Turns of every contender; figures are medians over them
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) rounds: u32,
    /// Length of one turn, in seconds
    #[arg(long, default_value = "1", value_parser = seconds)]
    pub(crate) seconds: Duration,
    /// Tasks in throughput, habits and cluster. The tables for the page assume the default
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) tasks: u32,
    /// Runs only the variants of handover, other-requests and distribute whose names contain this
    /// text. May be repeated
    #[arg(long, value_name = "TEXT")]
    only: Vec<String>,
    /// The maxmemory-policy of the nodes, which never fill up
    #[arg(long, default_value = "noeviction")]
    pub(crate) policy: String,
    /// Leases that many-leases holds
    #[arg(long, default_value_t = 100_000)]
    pub(crate) leases: u32,
    /// How long many-leases holds them, in seconds [default: 180 if many-leases is named or with
    /// --full, else 35]
    #[arg(long, value_parser = seconds)]
    hold: Option<Duration>,
    /// Everything at full length
    #[arg(long)]
    full: bool,
    /// Also draws the chart into this file, as SVG. A relative path begins in the folder `redlock`
    #[arg(long, value_name = "FILE")]
    pub(crate) chart: Option<PathBuf>,
    /// This bench as built with a release, which then takes part in the workloads that use
    /// processes
    #[arg(long, value_name = "PROGRAM")]
    release: Option<PathBuf>,
    /// Uses tokio's current-thread runtime instead of two workers
    #[arg(long)]
    pub(crate) current_thread: bool,
    /// Passed by cargo
    #[arg(long, hide = true)]
    bench: bool,
    /// The job of a child process of the bench
    #[arg(long, hide = true)]
    pub(crate) worker: Option<String>,
}

/// The workloads, by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Workload {
    /// Sequential acquire and release on distinct keys
    FreeLock,
    /// 64 tasks with free names
    Throughput,
    /// 64 tasks with free names, used in other ways
    Habits,
    /// 16 tasks on one key
    ContendedTasks,
    /// 4 processes of 4 tasks on one key
    ContendedProcesses,
    /// Free locks while a minority of the nodes hangs
    HungNodes,
    /// One process that holds many leases
    ManyLeases,
    /// Nodes behind a network with latency
    DistantNodes,
    /// 4 or 8 processes of one task on one key, with and without pauses
    Handover,
    /// The same with readers, two names and `lock_any`
    OtherRequests,
    /// Clients in different regions that ask for one key at the same moment
    Rivals,
    /// 16 tasks on 12 names, next to a dead, distant, frozen or stuttering node
    SickNodes,
    /// 1,000 readers of one key
    Readers,
    /// 64 tasks on 8 slots
    Slots,
    /// Lock, work, end of scope
    ScopedLock,
    /// Nodes that respond after 1 to 10 ms
    UnevenNodes,
    /// Free locks beside 1,000 lasting readers of another key
    BesideReaders,
    /// 64 tasks with free names, on a Redis Cluster of three shards
    Cluster,
    /// 3,000 waiters after their server hung for 2 s
    Recovery,
    /// Workers that share 1, 12 or 1,024 names, and join, stop and crash
    #[cfg(feature = "internals")]
    Distribute,
}

impl Args {
    /// The workloads to run, in order.
    pub(crate) fn chosen(&self) -> Vec<Workload> {
        let all = Workload::value_variants().iter().copied();
        all.filter(|workload| self.workloads.is_empty() || self.workloads.contains(workload))
            .collect()
    }

    /// Whether `--only` allows the variant with this name.
    pub(crate) fn includes_variant(&self, name: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|text| name.contains(text))
    }

    /// Returns this crate, its release if one takes part, and `others`.
    pub(crate) fn ours_and(&self, others: &[Kind]) -> Vec<Kind> {
        let release = self.release.as_ref().map(|_| Kind::Release);
        [&[Kind::Redlock], release.as_slice(), others].concat()
    }

    /// Returns the program that runs the turns of `kind`.
    pub(crate) fn program(&self, kind: Kind) -> std::io::Result<PathBuf> {
        match &self.release {
            Some(program) if kind == Kind::Release => Ok(program.clone()),
            _ => std::env::current_exe(),
        }
    }

    /// How long `many-leases` holds its leases. Even the short time is longer than their ttl, so
    /// every lease is renewed.
    pub(crate) fn hold(&self) -> Duration {
        let asked_for = self.full || self.workloads.contains(&Workload::ManyLeases);
        self.hold
            .unwrap_or(Duration::from_secs(if asked_for { 180 } else { 35 }))
    }
}

impl Workload {
    /// The name on the command line.
    pub(crate) fn name(self) -> String {
        let value = self.to_possible_value().expect("no workload is skipped");
        value.get_name().to_owned()
    }
}

fn seconds(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().map_err(|_| "not a number".to_owned())?;
    Duration::try_from_secs_f64(seconds).map_err(|error| error.to_string())
}
