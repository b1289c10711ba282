//! `lock-cluster`: three shards with a replica each, under planned maintenance and accidents. The
//! address of a shard that has left passes to another cluster.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use rand::seq::{IndexedRandom, SliceRandom};
use testkit::RedisServer;
use tokio::time::Instant;

use super::clients::{Clients, Place};
use super::{Episode, KEYS, Round};
use crate::faults::client::Unnoticed;
use crate::faults::cluster::{ClusterFault, Maintenance, Members};
use crate::plan;
use crate::scenario::locks::keys;

/// The number of places, each with a resident and a new process.
const PLACES: usize = 3;

/// The kinds of episodes.
#[derive(Clone, Copy)]
enum Kind {
    Failover,
    Move,
    Join,
    Leave,
    GiveUpAddress,
    Freeze,
    Restart,
    Flush,
    LossyFailover,
}

/// Runs series of one episode of each kind, until the time is over. All episodes of a series
/// concern the slot of one lock.
pub(super) async fn run(mut round: Round<'_>) -> anyhow::Result<()> {
    let members = Arc::new(Members::start().await?);
    // A new process trusts its URL, so only the residents may list the address that is reused.
    let place = Place {
        resident: format!("{},{}", members.url, members.guest.addr()),
        newcomers: members.url.clone(),
    };
    let clients = Clients::start(&round, &vec![place; PLACES]).await?;
    let end = Instant::now() + round.length;
    while Instant::now() < end {
        let key = keys(KEYS).choose(&mut round.rng).cloned();
        let slot = members.slot_of(&key.context("no key")?).await?;
        let mut series: [&[Kind]; 8] = [
            &[Kind::Failover],
            &[Kind::Move],
            &[Kind::Join, Kind::Leave],
            &[Kind::Join, Kind::GiveUpAddress],
            &[Kind::Freeze],
            &[Kind::Restart],
            &[Kind::Flush],
            &[Kind::LossyFailover],
        ];
        series.shuffle(&mut round.rng);
        for kind in series.concat() {
            let episode = episode(&mut round, &members, slot, kind, &clients).await?;
            plan::carry_out(episode.steps, round.record).await?;
            clients.work_goes_on(KEYS).await?;
            if matches!(kind, Kind::GiveUpAddress) {
                let keys = members.end_other_cluster().await?;
                if !keys.is_empty() {
                    let problem = format!("a client has locked in another cluster: {keys:?}");
                    round.record.broke(problem);
                }
            }
        }
    }
    clients.finish().await
}

async fn episode(
    round: &mut Round<'_>,
    members: &Arc<Members>,
    slot: i64,
    kind: Kind,
    clients: &Clients,
) -> anyhow::Result<Episode> {
    let owner = members.owner(slot).await?;
    let mut other_primaries = members.showing("role:master").await;
    other_primaries.retain(|primary| primary.port() != owner.port());
    let mut any_of = |servers: &[Arc<RedisServer>]| {
        let chosen = servers.choose(&mut round.rng);
        chosen.cloned().context("no server")
    };
    let (maintenance, lasts) = match kind {
        Kind::Failover => (Maintenance::Failover, 0..=0),
        Kind::Move => (Maintenance::Move(any_of(&other_primaries)?), 0..=1_000),
        Kind::Join => (Maintenance::Join, 0..=300),
        Kind::Leave => (Maintenance::Leave(any_of(&other_primaries)?), 0..=300),
        Kind::GiveUpAddress => (
            Maintenance::GiveUpAddress(any_of(&other_primaries)?),
            0..=300,
        ),
        Kind::Freeze => (Maintenance::Freeze(any_of(&members.servers)?), 500..=3_500),
        Kind::Restart => (Maintenance::Restart, 0..=0),
        Kind::Flush => (Maintenance::Flush, 0..=0),
        Kind::LossyFailover => (Maintenance::LossyFailover, 500..=2_000),
    };
    let fault = ClusterFault {
        members: Arc::clone(members),
        slot,
        maintenance,
    };
    let lasts = round.time(lasts);
    let mut episode = Episode::default();
    if matches!(kind, Kind::Leave | Kind::GiveUpAddress) {
        // The paused client gets no `MOVED`, and so sends its next request to the same address.
        let pause = clients.pause(&mut round.rng);
        episode.add(Duration::ZERO, lasts, Unnoticed { pause, fault });
    } else {
        episode.add(Duration::ZERO, lasts, fault);
    }
    Ok(episode)
}
