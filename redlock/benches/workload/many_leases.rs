//! Many leases in one process. The process is new, so that its memory can be measured.

use std::time::Duration;

use super::Bench;
use super::leases::{Held, Holding};
use crate::child::{Child, Job, Orders};
use crate::contender::Kind;
use crate::table::{Report, Row, Unit};

/// The ttl of the leases.
const TTL: Duration = Duration::from_secs(30);
/// How long the caller of other locks is alone at first.
const IDLE: Duration = Duration::from_secs(5);
/// The timeout for acquiring and releasing all leases.
const PATIENCE: Duration = Duration::from_secs(180);

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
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
    let mut child = Child::start(&orders, bench.args.current_thread).await?;
    child.go().await?;
    let held: Held = child.answer(IDLE + hold + PATIENCE).await?;
    // Counts at once: all releases have arrived, and keys that are left would expire soon.
    bench.count_left(Kind::Redlock, report).await?;
    bench.clear(Kind::Redlock, report).await?;
    rows(&held, f64::from(leases), report);
    let (hold, ttl) = (hold.as_secs_f64(), TTL.as_secs());
    report.notes.push(format!(
        "{leases} leases with a ttl of {ttl} s, held for {hold} s; one run"
    ));
    Ok(())
}

fn rows(held: &Held, leases: f64, report: &mut Report) {
    let row = |measure: &str, value, unit| Row::new(measure, Kind::Redlock, value, unit);
    let count = |count: usize| count as f64;
    report.rows.extend([
        row("leases lost", count(held.lost), Unit::Plain),
        row("client CPU while held", held.cores, Unit::Cores),
        row(
            "client CPU of the unrelated caller alone",
            held.cores_idle,
            Unit::Cores,
        ),
    ]);
    match held.bytes {
        Some(bytes) => {
            let bytes = row("memory a lease", bytes as f64 / leases, Unit::Bytes);
            report.rows.push(bytes);
        }
        None => report
            .notes
            .push("memory a lease: this system does not tell".to_owned()),
    }
    report.rows.extend([
        row("unrelated acquire p99, idle", held.p99_idle, Unit::Seconds),
        row("unrelated acquire p99, meanwhile", held.p99, Unit::Seconds)
            .ratio(held.p99 / held.p99_idle, "idle"),
        row("acquired", leases / held.acquired_in, Unit::PerSecond),
        row("released", leases / held.released_in, Unit::PerSecond),
    ]);
}
