//! Many leases in one process. The process is new, so that its memory can be measured.

use std::time::Duration;

use super::leases::{Held, Holding};
use super::measures::{ACQUIRE_P99, CORES, LOST, MEMORY, RATE};
use super::worker::{Job, Orders, Worker};
use super::{Bench, Report};
use crate::contender::Kind;

const KIND: Kind = Kind::Redlock;

/// The ttl of the leases.
const TTL: Duration = Duration::from_secs(30);
/// How long the caller of other locks is alone at first.
const IDLE: Duration = Duration::from_secs(5);
/// The timeout for acquiring and releasing all leases.
const PATIENCE: Duration = Duration::from_mins(3);

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let (leases, hold) = (bench.args.leases, bench.args.hold());
    let holding = Holding {
        leases,
        ttl: TTL,
        idle: IDLE,
        hold,
    };
    let orders = Orders {
        urls: bench.servers.urls(),
        job: Job::Leases(holding),
    };
    let worker = Worker::start(&bench.args, KIND, &orders).await?;
    worker.go().await?;
    let held: Held = worker.result(IDLE + hold + PATIENCE).await?;
    add_figures(&held, f64::from(leases), report);
    // Counts at once: all releases have arrived, and keys that are left would expire soon.
    bench.count_left(KIND, bench.servers.lock_keys().await?);
    bench.clear(KIND).await
}

fn add_figures(held: &Held, leases: f64, report: &mut Report<'_>) {
    let idle = vec![(CORES, held.cores_idle), (ACQUIRE_P99, held.p99_idle)];
    report.add("idle", KIND, idle);
    report.add("acquired", KIND, vec![(RATE, leases / held.acquired_in)]);
    let bytes = held.bytes.map_or(f64::NAN, |bytes| bytes as f64);
    let meanwhile = vec![
        (LOST, held.lost as f64),
        (CORES, held.cores),
        (MEMORY, bytes / leases),
        (ACQUIRE_P99, held.p99),
    ];
    report.add("held", KIND, meanwhile);
    report.add("released", KIND, vec![(RATE, leases / held.released_in)]);
}
