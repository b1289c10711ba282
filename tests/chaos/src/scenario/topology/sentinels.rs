//! `lock-sentinel`: three machines, each with a server, a Sentinel and clients. With an even seed,
//! the third machine has no server.
//!
//! There are two kinds of episodes. In one, a whole machine is cut off or dies. In the other, the
//! primary fails or is replaced, while one Sentinel fails, a client is paused, and the servers
//! forget their scripts.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use rand::RngExt;
use rand::seq::SliceRandom;
use testkit::{MACHINES, SentinelGroup};
use tokio::time::Instant;

use super::clients::{Clients, Place};
use super::machines::{self, MachineTrouble};
use super::{Episode, Round};
use crate::faults::sentinel::{
    PausedAtSwitch, PrimaryFault, PrimaryTrouble, ReplicasLag, ScriptsFlushed, SentinelFault,
    SentinelTrouble,
};
use crate::faults::until;
use crate::plan;
use crate::scenario::locks::TTL;

/// Lets the Sentinels act within seconds. They still demote an old primary only after eight
/// seconds.
const HASTE: [&str; 2] = [
    "SENTINEL SET locks down-after-milliseconds 1000 failover-timeout 3000",
    "SENTINEL DEBUG info-period 1000 tilt-period 1000",
];

/// When the fault of the primary begins in its episode. The fault of a Sentinel is in place by
/// then.
const HEAD: Duration = Duration::from_millis(300);

/// The kind of an episode.
#[derive(Clone, Copy)]
enum Kind {
    Machine(MachineTrouble),
    Processes(Troubles),
}

/// The faults of single processes in one episode.
#[derive(Clone, Copy)]
struct Troubles {
    of_primary: PrimaryTrouble,
    of_sentinel: SentinelTrouble,
    /// Whether the replicas get no writes, from one ttl before the fault of the primary on. They
    /// then have no lock at all.
    replicas_lag: bool,
}

/// A round begins with the routine case under the worst circumstances, and then cuts off the
/// primary's machine.
const FIRST: Troubles = Troubles {
    of_primary: PrimaryTrouble::Replaced { leader: 0 },
    of_sentinel: SentinelTrouble::Stale,
    replicas_lag: true,
};

pub(super) async fn run(mut round: Round<'_>) -> anyhow::Result<()> {
    let is_pair = round.settings.seed.is_multiple_of(2);
    let replicas = if is_pair { 1 } else { 2 };
    let group = Arc::new(SentinelGroup::on_machines(replicas).await?);
    let place = |machine| Place {
        resident: group.url_on(machine),
        newcomers: group.url_on(machine),
    };
    let places: Vec<_> = (0..MACHINES).map(place).collect();
    let clients = Clients::start(&round, &places).await?;
    let end = Instant::now() + round.length;
    let mut primary = recovered(&group).await?;
    let mut changes = 0;
    let mut deck = vec![Kind::Machine(machines::FIRST), Kind::Processes(FIRST)];
    while Instant::now() < end {
        if deck.is_empty() {
            deck.extend(shuffled_troubles(&mut round).map(Kind::Processes));
            deck.extend(machines::troubles(&mut round).map(Kind::Machine));
            deck.shuffle(&mut round.rng);
        }
        match deck.pop().context("the deck is empty")? {
            Kind::Machine(trouble) => {
                machines::episode(&mut round, &group, primary, trouble, &clients).await?;
            }
            Kind::Processes(troubles) => {
                let episode = episode(&mut round, &group, primary, troubles, &clients);
                plan::carry_out(episode.steps, round.record).await?;
            }
        }
        let former = std::mem::replace(&mut primary, recovered(&group).await?);
        changes += usize::from(former != primary);
        clients.work_goes_on(1).await?;
    }
    let servers = group.servers.len();
    let note = format!("{servers} servers, {changes} changes of the primary");
    round.record.note(note);
    clients.finish().await
}

/// Returns each trouble of the primary once, with a random trouble of a Sentinel.
fn shuffled_troubles(round: &mut Round<'_>) -> [Troubles; 4] {
    use PrimaryTrouble::{CutOff, Frozen, Killed, Replaced};
    use SentinelTrouble::{Hung, Reset, Restarted, Stale};
    let leader = round.rng.random_range(0..3);
    let mut of_primary = [Replaced { leader }, Killed, Frozen, CutOff];
    let mut of_sentinel = [Stale, Hung, Reset, Restarted];
    of_primary.shuffle(&mut round.rng);
    of_sentinel.shuffle(&mut round.rng);
    std::array::from_fn(|number| Troubles {
        of_primary: of_primary[number],
        of_sentinel: of_sentinel[number],
        replicas_lag: matches!(of_primary[number], Replaced { .. } | CutOff)
            && round.rng.random_ratio(1, 4),
    })
}

fn episode(
    round: &mut Round<'_>,
    group: &Arc<SentinelGroup>,
    server: usize,
    troubles: Troubles,
    clients: &Clients,
) -> Episode {
    let Troubles {
        of_primary,
        of_sentinel,
        replicas_lag,
    } = troubles;
    let head = if replicas_lag { TTL } else { HEAD };
    let mut episode = Episode::default();
    // An old primary that clients can reach must outlast the restart guard of the new one.
    let (lasts, is_reachable) = match of_primary {
        PrimaryTrouble::Replaced { .. } => (round.time(6_000..=7_000), true),
        PrimaryTrouble::CutOff => (round.time(7_000..=8_000), true),
        PrimaryTrouble::Killed | PrimaryTrouble::Frozen => (round.time(500..=5_000), false),
    };
    if replicas_lag {
        let group = Arc::clone(group);
        episode.add(Duration::ZERO, head + lasts, ReplicasLag { group, server });
    }
    let fault = PrimaryFault {
        group: Arc::clone(group),
        server,
        trouble: of_primary,
    };
    episode.add(head, lasts, fault);

    let mut sentinels = vec![0, 1, 2];
    sentinels.retain(|leader| of_primary != PrimaryTrouble::Replaced { leader: *leader });
    sentinels.shuffle(&mut round.rng);
    let fault = SentinelFault {
        group: Arc::clone(group),
        sentinel: sentinels[0],
        trouble: of_sentinel,
    };
    let sentinel_lasts = match of_sentinel {
        SentinelTrouble::Stale => head + lasts,
        SentinelTrouble::Reset => Duration::ZERO,
        SentinelTrouble::Hung | SentinelTrouble::Restarted => round.time(500..=5_000),
    };
    episode.add(Duration::ZERO, sentinel_lasts, fault);

    let pause = clients.pause(&mut round.rng);
    if is_reachable {
        let fault = PausedAtSwitch {
            group: Arc::clone(group),
            server,
            witness: sentinels[1],
            pause,
        };
        episode.add(head, lasts - round.time(500..=3_500), fault);
    } else {
        episode.add(round.time(0..=3_000), round.time(1_000..=4_500), pause);
    }
    let flushed = ScriptsFlushed(Arc::clone(group));
    episode.add(round.time(0..=5_000), Duration::ZERO, flushed);
    episode
}

/// Waits until the Sentinels agree on a primary that has a replica, and know all servers. Returns
/// the primary's number.
async fn recovered(group: &SentinelGroup) -> anyhow::Result<usize> {
    for sentinel in &group.sentinels {
        for command in HASTE {
            sentinel.command(command).await?;
        }
    }
    let is_well = || async {
        let Some(primary) = group.named_by(0).await else {
            return false;
        };
        for (number, sentinel) in group.sentinels.iter().enumerate() {
            // A leader that is reset would name the old primary with the new epoch, and never agree
            // again.
            if group.named_by(number).await != Some(primary) || sentinel.leads_failover().await {
                return false;
            }
        }
        group.is_primary(primary).await
            && group.replicas_of(primary).await > 0
            && group.is_acquainted().await
    };
    until("the Sentinels agree on a primary with a replica", is_well).await?;
    group.named_by(0).await.context("no primary is named")
}
