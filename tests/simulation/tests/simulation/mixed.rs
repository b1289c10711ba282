//! Managers with different settings, and nodes that lose valid leases.

use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt;
use rand::rngs::StdRng;
use redlock::{Guard, Redlock, SimNode};
use tokio::time::{sleep, timeout};

use crate::faults::lose_keys;
use crate::plan::{Plan, millis};
use crate::record::Record;
use crate::world::{manager, nodes};

const KEYS: &[&str] = &["a"];
/// The number of leases that nodes lose, one after another.
const ROUNDS: usize = 3;
/// The number of new managers in each round. A manager connects when it first asks for the lock.
const NEWCOMERS: usize = 3;
/// Longer than the quarantine of any node.
const PATIENCE: Duration = Duration::from_mins(1);

/// One manager holds a lease, and all nodes but the first restart or lose keys. The other managers
/// ask for the lock until the lease ends.
///
/// The first node stays up, because managers tell each other their `max_ttl` through the nodes.
pub(crate) async fn world(plan: &Plan, record: &Record) {
    let nodes = nodes(plan);
    let managers: Vec<_> = (0..)
        .map(|number| manager(plan, &nodes, number))
        .take(ROUNDS * NEWCOMERS)
        .collect();
    for round in 1..=ROUNDS {
        let mut rng = plan.rng(round as u64);
        let there = &managers[..round * NEWCOMERS];
        let holder = rng.random_range(0..there.len());
        let (redlock, _, ttl) = &there[holder];
        let asked = record.asks(format!("manager {holder}"), KEYS, false);
        let guard = match redlock.lock(KEYS).wait(PATIENCE).renew(rng.random()).await {
            Ok(guard) => guard,
            Err(error) => {
                return record.violated(format!("manager {holder} waits in vain: {error}"));
            }
        };
        let section = record.enters(asked, &guard);
        let mut part = || plan.rng(rng.random());
        let restarts: Vec<_> = (1..)
            .zip(&nodes[1..])
            .map(|(number, node)| restart(plan, record, number, node, part()))
            .collect();
        let others = there
            .iter()
            .enumerate()
            .filter(|(number, _)| *number != holder);
        let others: Vec<_> = others
            .map(|(number, (redlock, ..))| ask(record, number, redlock, &guard, part()))
            .collect();
        // If enough nodes have kept their data, the lease does not end by itself.
        let _ = tokio::join!(join_all(restarts), timeout(*ttl * 2, join_all(others)));
        drop(section);
        drop(guard);
    }
    nodes.iter().for_each(|node| record.count(node.counts()));
}

/// Restarts a node, usually empty. Its wall clock may be wrong, and may be set right after the
/// start. Some nodes keep running, and only lose keys.
async fn restart(plan: &Plan, record: &Record, number: usize, node: &SimNode, mut rng: StdRng) {
    sleep(millis(rng.random_range(0..500))).await;
    if !plan.ignores_lost_keys() && rng.random() {
        return lose_keys(record, number, node, &mut rng);
    }
    node.stop();
    sleep(millis(rng.random_range(5..100))).await;
    let keeps = rng.random_bool(0.1);
    if !keeps {
        record.met("crash that lost all data");
    }
    let ahead: i64 = rng.random_range(-30..=30);
    let at_start = rng.random_range(-ahead.abs()..=ahead.abs());
    record.note(format!(
        "node {number} has restarted. Its wall clock was {at_start} s ahead, and is {ahead} s ahead"
    ));
    node.set_wall_clock(at_start);
    node.start(keeps);
    node.set_wall_clock(ahead);
}

/// Asks for the lock again and again, until the lease of `holder` ends.
async fn ask(record: &Record, number: usize, redlock: &Redlock, holder: &Guard, mut rng: StdRng) {
    let who = format!("manager {number}");
    sleep(millis(rng.random_range(0..3_000))).await;
    while holder.is_valid() {
        let asked = record.asks(who.clone(), KEYS, false);
        match redlock.try_lock(KEYS).await {
            Ok(guard) => drop(record.enters(asked, &guard)),
            Err(error) => record.refused(&who, &error),
        }
        sleep(millis(rng.random_range(1..200))).await;
    }
}
