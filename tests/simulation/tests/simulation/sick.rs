//! Progress next to a sick minority: rivals must keep the pace that they have if those nodes are
//! dead, because both cases leave them the same quick majority.

use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt;
use rand::seq::IndexedRandom;
use redlock::{Redlock, SimNetwork};
use tokio::time::{Instant, sleep};

use crate::faults::Fleet;
use crate::plan::{Plan, millis};
use crate::record::Record;
use crate::rivals::ROLES;
use crate::world::fleet_and_managers;

/// Long enough for a manager to close a silent connection, and to give up on the next one.
const LOAD_DURATION: Duration = Duration::from_secs(8);
/// The share of their pace that rivals must keep. Pauses are random, so two loads differ even on
/// the same nodes.
const MIN_PACE: f64 = 0.8;
/// The longest time without a grant: 40 round trips to the quick nodes.
const MAX_GAP: Duration = Duration::from_millis(400);

#[derive(Clone, Copy, Debug)]
enum Sickness {
    Distant,
    Frozen,
    Stuttering,
}

pub(crate) async fn world(plan: &Plan, record: &Record) {
    let minority = plan.nodes / 2;
    let (fleet, managers) = spread_out(plan).await;
    fleet.nodes[..minority].iter().for_each(|node| node.stop());
    let next_to_dead = compete(plan, record, &managers).await;

    let (fleet, managers) = spread_out(plan).await;
    // In the other worlds, the managers have yet to connect, like a new process.
    if plan.rng(3).random_bool(0.7) {
        join_all(managers.iter().map(|(redlock, _)| redlock.inspect("a"))).await;
    }
    let sickening = join_all((0..minority).map(|node| sicken(plan, record, &fleet, node)));
    let (_, next_to_sick) = tokio::join!(sickening, compete(plan, record, &managers));
    let pace = next_to_sick.len() as f64 / next_to_dead.len() as f64;
    let gaps = next_to_sick.windows(2).map(|pair| pair[1] - pair[0]);
    let gap = gaps.max().unwrap_or_default();
    if pace < MIN_PACE || gap > MAX_GAP {
        record.violated(format!(
            "rivals wait for a sick node: {pace:.2} of the pace, and no lock for {gap:?}"
        ));
    }
}

/// Returns managers that are nearer to different nodes, so that their attempts often split.
async fn spread_out(plan: &Plan) -> (Fleet, Vec<(Redlock, Duration)>) {
    let (fleet, managers) = fleet_and_managers(plan);
    for link in fleet.links.iter().flatten().step_by(2) {
        link.set(SimNetwork::new().latency(millis(4)..=millis(5)));
    }
    (fleet, managers)
}

/// Delays the messages of a node for as long as the load lasts.
async fn sicken(plan: &Plan, record: &Record, fleet: &Fleet, node: usize) {
    use Sickness::{Distant, Frozen, Stuttering};
    let mut rng = plan.rng(6_000 + node as u64);
    let sickness = *[Distant, Frozen, Stuttering].choose(&mut rng).unwrap();
    let distance = millis(rng.random_range(20..450));
    record.note(format!("node {node} is {sickness:?} ({distance:?})"));
    let began = Instant::now();
    while began.elapsed() < LOAD_DURATION {
        let latency = match sickness {
            Distant => distance,
            Frozen => LOAD_DURATION,
            // The node wakes for the last 0.5 s of every 2 s.
            Stuttering => {
                let frozen_for = 1.5 - began.elapsed().as_secs_f64() % 2.0;
                Duration::from_secs_f64(frozen_for.max(0.001))
            }
        };
        for links in &fleet.links {
            links[node].set(SimNetwork::new().latency(latency..=latency));
        }
        sleep(millis(10)).await;
    }
}

/// Lets the managers compete, and returns when they got their locks. None may time out.
async fn compete(plan: &Plan, record: &Record, managers: &[(Redlock, Duration)]) -> Vec<Instant> {
    let roles = ROLES.choose(&mut plan.rng(4)).unwrap();
    let end = Instant::now() + LOAD_DURATION;
    let rivals = managers
        .iter()
        .zip(0..)
        .map(async |((redlock, _), number)| {
            let mut rng = plan.rng(7_000 + number);
            let mut grants = Vec::new();
            while Instant::now() < end {
                let role = roles.choose(&mut rng).unwrap();
                match role.try_lock(redlock).wait(LOAD_DURATION / 2).await {
                    Ok(_guard) => {
                        record.note(format!("rival {number} ({role:?}) has the lock"));
                        grants.push(Instant::now());
                        sleep(millis(5)).await;
                    }
                    Err(error) => record.violated(format!("rivals wait for a sick node: {error}")),
                }
                sleep(millis(rng.random_range(5..60))).await;
            }
            grants
        });
    let mut grants = join_all(rivals).await.concat();
    grants.sort_unstable();
    grants
}
