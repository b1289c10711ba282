//! The episodes of `lock-sentinel` in which a whole machine is cut off or dies.

use std::sync::Arc;

use rand::RngExt;
use testkit::{MACHINES, SentinelGroup};
use tokio::time::sleep;

use super::Round;
use super::clients::Clients;
use crate::clock::now;
use crate::faults::client::How;
use crate::faults::sentinel::MachineFault;
use crate::faults::{Fault, until};
use crate::record::Span;

/// The shortest time for which safety.md promises exclusion while a machine is cut off.
const DOWN_AFTER: &str = "SENTINEL SET locks down-after-milliseconds 4000";
/// Lets a primary give up its replicas during a long cut.
const REPLICATION: [&str; 6] = [
    "CONFIG",
    "SET",
    "repl-ping-replica-period",
    "1",
    "repl-timeout",
    "5",
];

/// What happens to a machine.
#[derive(Clone, Copy)]
pub(super) struct MachineTrouble {
    /// Which machine fails, counted from the primary's.
    offset: usize,
    dies: bool,
    /// Whether the fault outlasts `repl-timeout`, and goes on until the other machines work again.
    /// A short one can end in the middle of a failover.
    is_long: bool,
}

/// The primary's machine is cut off for long.
pub(super) const FIRST: MachineTrouble = MachineTrouble {
    offset: 0,
    dies: false,
    is_long: true,
};

/// Returns a long and a short cut of the primary's machine, a cut of another machine, and the death
/// of any machine.
pub(super) fn troubles(round: &mut Round<'_>) -> [MachineTrouble; 4] {
    let short = MachineTrouble {
        is_long: false,
        ..FIRST
    };
    let other = MachineTrouble {
        offset: round.rng.random_range(1..MACHINES),
        ..FIRST
    };
    let death = MachineTrouble {
        offset: round.rng.random_range(0..MACHINES),
        dies: true,
        is_long: true,
    };
    [FIRST, short, other, death]
}

/// Runs one episode. `primary` is the number of the primary's machine.
pub(super) async fn episode(
    round: &mut Round<'_>,
    group: &Arc<SentinelGroup>,
    primary: usize,
    trouble: MachineTrouble,
    clients: &Clients,
) -> anyhow::Result<()> {
    prepare(group).await?;
    let machine = (primary + trouble.offset) % MACHINES;
    let fault = MachineFault {
        group: Arc::clone(group),
        machine,
        death: trouble.dies.then(|| clients.fault(machine, How::Kill)),
    };
    let from = now();
    fault.inject().await?;
    if trouble.is_long {
        sleep(round.time(6_000..=7_000)).await;
        let others = (0..MACHINES).filter(|other| *other != machine);
        clients.work_goes_on_in(others, 1).await?;
        // Give the two sides time to hold the same lock.
        sleep(round.time(1_500..=3_000)).await;
    } else {
        sleep(round.time(500..=7_000)).await;
    }
    fault.undo().await?;
    round.record.fault(Span {
        name: fault.name(),
        from,
        to: now(),
    });
    Ok(())
}

async fn prepare(group: &SentinelGroup) -> anyhow::Result<()> {
    for sentinel in &group.sentinels {
        sentinel.command(DOWN_AFTER).await?;
    }
    for server in &group.servers {
        // A Sentinel that demotes the server closes our connection.
        let is_set = || async { server.command(&REPLICATION).await.is_ok() };
        until("a server takes its settings", is_set).await?;
    }
    Ok(())
}
