//! A lock client as a process. Its tasks take locks, change the protected data, and report what
//! happens. It writes even if its lease is lost, because the token must stop it.

mod foreign;
mod orders;
mod section;
mod worker;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use redlock::{NodeState, Redlock, RestartGuard};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::{Instant, sleep};

pub(crate) use self::foreign::Foreign;
pub use self::foreign::{RSLOCK_ROLE, serve as serve_rslock};
pub(crate) use self::orders::{Event, Habits, Orders};
use self::section::Section;
use crate::child::READY;
use crate::clock::now;
use crate::ledger::Ledger;

/// The argument that makes this program a client.
pub const ROLE: &str = "client";

/// How long the quarantine of the nodes may take before the client starts.
const QUARANTINE: Duration = Duration::from_secs(30);

/// How long the last releases may take.
const CLOSING: Duration = Duration::from_secs(5);

/// What all tasks share.
struct Work {
    orders: Orders,
    redlock: Redlock,
    ledger: Ledger,
    sections: AtomicU64,
    over: AtomicBool,
    /// Notified to drop every future that waits for a lock.
    dropping: tokio::sync::Notify,
}

/// Reads its orders from standard input, works until the input ends, and writes events to standard
/// output.
///
/// # Errors
///
/// Orders that cannot be read, or nodes and a ledger that cannot be reached.
pub async fn serve() -> anyhow::Result<()> {
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    let orders: Orders = serde_json::from_str(&lines.next_line().await?.context("no orders")?)?;
    plant(orders.bug.as_deref());
    let redlock = locks(&orders)?;
    if orders.warms_up {
        vote(&redlock).await?;
    }
    let ledger = Ledger::connect(&orders.ledger).await?;
    let (sections, over) = (AtomicU64::new(0), AtomicBool::new(false));
    let dropping = tokio::sync::Notify::new();
    let work = Arc::new(Work {
        orders,
        redlock,
        ledger,
        sections,
        over,
        dropping,
    });
    println!("{READY}");
    let tasks: Vec<_> = (0..work.orders.tasks)
        .map(|number| tokio::spawn(work.clone().task(number)))
        .collect();
    while let Some(line) = lines.next_line().await? {
        if line == "drop" {
            work.dropping.notify_waiters();
        }
    }
    work.over.store(true, Ordering::Relaxed);
    for task in tasks {
        task.await??;
    }
    work.redlock.close(CLOSING).await;
    Ok(())
}

/// Plants bugs in this process. Their names are separated by commas.
fn plant(bugs: Option<&str>) {
    for bug in bugs.unwrap_or_default().split(',') {
        redlock::internals::failpoints::plant(bug);
    }
}

fn locks(orders: &Orders) -> anyhow::Result<Redlock> {
    let guard = if orders.quarantine {
        RestartGuard::MaxTtl
    } else {
        RestartGuard::Off
    };
    let builder = Redlock::builder()
        .nodes(&orders.nodes)
        .ttl(orders.ttl())
        .max_ttl(orders.ttl())
        .restart_guard(guard);
    let builder = builder
        .node_timeout(Duration::from_millis(orders.node_timeout_ms))
        .owner(&orders.name);
    Ok(builder.key_prefix(&orders.prefix).build()?)
}

/// Waits until the nodes vote, because they have just started.
async fn vote(redlock: &Redlock) -> anyhow::Result<()> {
    let until = Instant::now() + QUARANTINE;
    loop {
        match redlock.try_lock("chaos:warm-up").await {
            Ok(guard) => {
                guard.release().await?;
                return Ok(());
            }
            Err(redlock::LockError::Contended { .. }) => {}
            Err(error) if Instant::now() > until => return Err(error.into()),
            Err(_) => {}
        }
        let inspection = redlock.inspect("chaos:warm-up").await;
        let there = inspection
            .nodes
            .iter()
            .filter(|node| matches!(node.state, NodeState::Free))
            .count();
        sleep(Duration::from_millis(if there == inspection.nodes.len() {
            20
        } else {
            50
        }))
        .await;
    }
}

impl Work {
    async fn task(self: Arc<Self>, number: u64) -> anyhow::Result<()> {
        if self.orders.distributes {
            return self.distribute().await;
        }
        let mut rng =
            StdRng::seed_from_u64(self.orders.seed.wrapping_mul(1_000).wrapping_add(number));
        while !self.over.load(Ordering::Relaxed) {
            let section = self.sections.fetch_add(1, Ordering::Relaxed);
            Section::new(&self, section, &mut rng).run().await;
            sleep(Duration::from_millis(
                rng.random_range(1..=self.orders.pause_ms),
            ))
            .await;
        }
        Ok(())
    }

    /// Reports an event. Each event is one write, so a killed process leaves no partial line.
    fn tell(&self, event: &Event) {
        if let Ok(line) = serde_json::to_string(event) {
            println!("{line}");
        }
    }
}

/// The earliest end of a valid lease.
fn standing_until(validity: impl Fn() -> Duration) -> (u64, u64) {
    let at = now();
    (at, at + crate::clock::nanos(validity()))
}
