//! Runs a world with its nodes, managers and tasks, and returns a report.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt;
use redlock::{Redlock, SimLink, SimNode};
use tokio::time::{Instant, sleep, timeout};

use crate::client::Client;
use crate::faults::{Fleet, faults, list_faults};
use crate::plan::{DRIFT, Kind, Plan, millis};
use crate::record::{Record, Report};
use crate::{mixed, resting, rivals, sick, turns, workers};

/// One world in this many ends with a rush of readers.
const RUSHES: u64 = 4;
/// The number of readers of each manager in a rush.
const READERS: u64 = 4;
/// The longest time of a world.
const LIMIT: Duration = Duration::from_mins(20);
/// The longest time to come to rest. Dead connections must be noticed and replaced.
const REST: Duration = Duration::from_secs(3);

/// Runs the world of `plan`.
pub(crate) fn run(plan: &Plan) -> Report {
    match plan.kind {
        Kind::Usual | Kind::Losses => run_with(plan, world),
        Kind::Mixed => run_with(plan, mixed::world),
        Kind::Resting => run_with(plan, resting::world),
        Kind::Rivals => run_with(plan, rivals::world),
        Kind::Sick => run_with(plan, sick::world),
        Kind::Turns => run_with(plan, turns::world),
        Kind::Workers => run_with(plan, workers::world),
    }
}

/// Runs `world`. It uses one thread and a paused clock, so that only the seed decides.
pub(crate) fn run_with(plan: &Plan, world: impl AsyncFnOnce(&Plan, &Record)) -> Report {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap();
    runtime.block_on(async {
        let record = Record::new();
        record.note(format!("{plan:?}"));
        if timeout(LIMIT, world(plan, &record)).await.is_err() {
            record.violated("the world hangs");
        }
        record.finish()
    })
}

async fn world(plan: &Plan, record: &Record) {
    let (fleet, managers) = fleet_and_managers(plan);
    for round in 0..plan.rounds {
        record.note(format!("round {round}"));
        work(plan, record, &fleet, &managers, round).await;
        rest(plan, record, &fleet, &managers).await;
    }
    if plan.seed.is_multiple_of(RUSHES) {
        rush(plan, record, &managers).await;
        rest(plan, record, &fleet, &managers).await;
    }
    for node in &fleet.nodes {
        record.count(node.counts());
        record.note(format!("{:?}", node.counts()));
    }
}

/// Returns the nodes of `plan`, and its managers with their ttls.
pub(crate) fn fleet_and_managers(plan: &Plan) -> (Fleet, Vec<(Redlock, Duration)>) {
    let mut fleet = Fleet {
        nodes: nodes(plan),
        links: Vec::new(),
    };
    let mut managers = Vec::new();
    for number in 0..plan.managers {
        let (redlock, links, ttl) = manager(plan, &fleet.nodes, number as u64);
        fleet.links.push(links);
        managers.push((redlock, ttl));
    }
    (fleet, managers)
}

pub(crate) fn nodes(plan: &Plan) -> Vec<SimNode> {
    (0..plan.nodes)
        .map(|number| SimNode::new(format!("node-{number}")))
        .collect()
}

/// A manager, its networks, and its ttl.
pub(crate) fn manager(
    plan: &Plan,
    nodes: &[SimNode],
    number: u64,
) -> (Redlock, Vec<SimLink>, Duration) {
    let seed = plan.seed.wrapping_mul(1_000) + number * 100;
    let (ttl, max_ttl) = plan.settings(&mut plan.rng(1_000_000 + number));
    let handles: Vec<_> = nodes
        .iter()
        .zip(seed..)
        .map(|(node, seed)| node.over(plan.network(), seed))
        .collect();
    let links = handles.iter().map(SimNode::link).collect();
    let builder = Redlock::builder().nodes(handles);
    // Without amnesia, each manager's clock is a few milliseconds behind the one before.
    let lag = if plan.amnesia {
        0
    } else {
        7 * number.cast_signed()
    };
    let builder = match plan.kind {
        Kind::Rivals | Kind::Sick | Kind::Workers => builder,
        _ => builder.node_timeout(plan.node_timeout),
    };
    let builder = builder
        .ttl(ttl)
        .max_ttl(max_ttl)
        .drift_factor(DRIFT)
        .restart_guard(plan.restart_guard)
        .ignore_lost_keys(plan.ignores_lost_keys())
        .owner(format!("manager-{number}"))
        .simulation(seed)
        .wrong_clock(plan.clock_error(number) * 1_000 - lag);
    (builder.build().unwrap(), links, ttl)
}

/// Lets the managers use locks under faults, for one round.
pub(crate) async fn work(
    plan: &Plan,
    record: &Record,
    fleet: &Fleet,
    managers: &[(Redlock, Duration)],
    round: usize,
) {
    let end = Instant::now() + plan.round;
    let part = |kind: usize, number: usize| plan.rng((round * 10_000 + kind * 100 + number) as u64);
    let clients = managers
        .iter()
        .enumerate()
        .flat_map(|(number, (redlock, ttl))| {
            (0..plan.tasks).map(move |task| {
                let who = format!("client {number}.{task}");
                Client {
                    record,
                    redlock,
                    ttl: *ttl,
                    who,
                    reads: false,
                    rng: part(1, number * 10 + task),
                }
                .work(end)
            })
        });
    let faults = (0..2).map(|number| faults(plan, record, fleet, part(2, number), end));
    let list_faults = list_faults(record, fleet, part(3, 0), end);
    tokio::join!(join_all(clients), join_all(faults), list_faults);
}

/// Readers come without a pause, so that the lock is never free. A writer must still get it.
async fn rush(plan: &Plan, record: &Record, managers: &[(Redlock, Duration)]) {
    // The last fault may have started a restart guard, which must not use up the writer's wait.
    for (redlock, _) in managers {
        if let Err(error) = redlock.lock("rush").wait(None).await {
            record.violated(format!("a free lock is not granted: {error}"));
        }
    }
    record.note("readers rush in");
    let is_served = Cell::new(false);
    let is_served = &is_served;
    let readers = managers
        .iter()
        .flat_map(|(redlock, _)| (0..READERS).map(move |number| (redlock, number)));
    let readers = readers.map(|(redlock, number)| async move {
        let mut rng = plan.rng(4_000 + number);
        while !is_served.get() {
            if let Ok(guard) = redlock.lock_shared("rush").await {
                sleep(millis(rng.random_range(50..300))).await;
                drop(guard);
            }
        }
    });
    let writer = async {
        sleep(millis(500)).await;
        if let Err(error) = managers[0].0.lock("rush").wait(2 * REST).await {
            record.violated(format!(
                "a writer waits in vain while readers come and go: {error}"
            ));
        }
        is_served.set(true);
    };
    tokio::join!(join_all(readers), writer);
}

/// Waits until everything is at rest. Then no key may remain, long before it would expire.
pub(crate) async fn rest(
    plan: &Plan,
    record: &Record,
    fleet: &Fleet,
    managers: &[(Redlock, Duration)],
) {
    record.note("comes to rest");
    fleet
        .links
        .iter()
        .flatten()
        .for_each(|link| link.set(Plan::calm()));
    fleet
        .nodes
        .iter()
        .filter(|node| !node.is_up())
        .for_each(|node| node.start(true));
    let end = Instant::now() + REST;
    let settled = join_all(managers.iter().map(|(redlock, _)| redlock.close(REST))).await;
    if settled.contains(&false) {
        record.violated("releases are never answered");
    }
    while !fleet.links.iter().flatten().all(redlock::SimLink::is_idle) {
        if Instant::now() > end {
            return record.violated("the network does not come to rest");
        }
        sleep(millis(1)).await;
    }
    for (number, node) in fleet.nodes.iter().enumerate() {
        if !node.is_empty() {
            record.violated(format!(
                "{} keys are left behind on node {number}",
                node.len()
            ));
        }
    }
    // The remains of a round must not affect the next one.
    sleep(plan.ttl * 2).await;
}
