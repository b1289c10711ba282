//! Progress: once the faults are over, rivals that start together must not block each other from
//! getting a free lock.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use redlock::{Guard, LockError, LockRequest, Redlock, SimNetwork};
use tokio::time::{Instant, sleep};

use crate::faults::Fleet;
use crate::plan::{Plan, millis};
use crate::record::Record;
use crate::world::{fleet_and_managers, rest, work};

/// The most round trips until the first rival has the lock. Pauses are random, so this is several
/// times the usual number.
const BOUND: u32 = 50;
/// After a release, the next rival may also need its next poll, because a notice can be missed.
const POLL: Duration = Duration::from_secs(1);
/// The default node timeout. A `try_lock` in a tie waits this long for a node that has just begun
/// to hang, however near the others are.
const NODE_TIMEOUT: Duration = Duration::from_millis(50);
/// Longer than the restart guard, and than all turns of a race.
const PATIENCE: Duration = Duration::from_mins(2);
const RACES: u64 = 5;

/// The cases that a run over all seeds must have.
pub(crate) const WANTED: [&str; 4] = ["dead node", "hung node", "race", "race with a tie"];

/// What a rival asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Role {
    Writer(&'static [&'static str]),
    Reader,
    Any,
}

/// The roles from which the rivals of one race choose.
pub(crate) const ROLES: [&[Role]; 5] = [
    &[Role::Writer(&["a"])],
    &[Role::Writer(&["a"]), Role::Reader],
    &[
        Role::Writer(&["a", "b"]),
        Role::Writer(&["b", "c"]),
        Role::Writer(&["a", "c"]),
    ],
    &[Role::Any],
    &[Role::Writer(&["a", "b"]), Role::Reader, Role::Any],
];

impl Role {
    pub(crate) fn try_lock(self, redlock: &Redlock) -> LockRequest {
        match self {
            Self::Writer(names) => redlock.try_lock(names),
            Self::Reader => redlock.try_lock_shared("a"),
            Self::Any => redlock.try_lock_any(["a", "b"]),
        }
    }
}

/// Rivals that each want the lock once.
struct Race<'a> {
    record: &'a Record,
    /// The longest round trip to a node that votes.
    round_trip: Duration,
    holders: Cell<usize>,
    winners: Cell<usize>,
    /// When the last holder left, or when the race began.
    free_since: Cell<Instant>,
}

pub(crate) async fn world(plan: &Plan, record: &Record) {
    let (fleet, managers) = fleet_and_managers(plan);
    work(plan, record, &fleet, &managers[..2], 0).await;
    for number in 0..RACES {
        let mut rng = plan.rng(5_000 + number);
        rest(plan, record, &fleet, &managers).await;
        // Let every node sit out its restart guard, and every manager connect to it.
        for (redlock, _) in &managers {
            redlock.inspect("a").await;
        }
        sleep(2 * plan.ttl).await;
        let round_trip = spread_out(record, &fleet, &mut rng);
        // The node timeouts follow the responses, so each manager needs one at the new distance.
        join_all(managers.iter().map(|(redlock, _)| redlock.inspect("a"))).await;
        sleep(round_trip).await;

        // The lists of waiters break most ties, so the pauses must also show that they can do so.
        for node in &fleet.nodes {
            node.reject_writes_to_lists(number % 2 == 0);
        }
        let race = Race {
            record,
            round_trip,
            holders: Cell::new(0),
            winners: Cell::new(0),
            free_since: Cell::new(Instant::now()),
        };
        race.run(&managers, &mut rng).await;
        sleep(2 * round_trip).await;
    }
}

/// Takes a minority of the nodes down, and gives each link its own distance. Returns the longest
/// round trip.
fn spread_out(record: &Record, fleet: &Fleet, rng: &mut StdRng) -> Duration {
    let down = rng.random_range(0..=fleet.nodes.len() / 2);
    let hangs = down > 0 && rng.random_bool(0.3);
    let farthest = *[2, 10, 40, 80, 150].choose(rng).unwrap();
    let mut round_trip = if hangs { NODE_TIMEOUT } else { Duration::ZERO };
    for (manager, links) in fleet.links.iter().enumerate() {
        let mut distances = Vec::new();
        for link in &links[down..] {
            let distance = millis(rng.random_range(1..=farthest));
            link.set(SimNetwork::new().latency(distance..=distance + distance / 10));
            round_trip = round_trip.max(2 * distance);
            distances.push(distance);
        }
        record.note(format!("manager {manager} is {distances:?} away"));
    }
    for node in 0..down {
        let fault = if hangs { "hung node" } else { "dead node" };
        record.note(fault);
        record.met(fault);
        if hangs {
            for links in &fleet.links {
                links[node].set(SimNetwork::new().loss(1.0));
            }
        } else {
            fleet.nodes[node].stop();
        }
    }
    round_trip
}

impl Race<'_> {
    async fn run(&self, managers: &[(Redlock, Duration)], rng: &mut StdRng) {
        self.record.met("race");
        let roles = ROLES.choose(rng).unwrap();
        let share_of_waiters = *[0.0, 0.5, 1.0].choose(rng).unwrap();
        let rivals = managers.iter().enumerate().map(|(number, (redlock, _))| {
            let role = *roles.choose(rng).unwrap();
            let waits = rng.random_bool(share_of_waiters);
            let who = format!("rival {number} ({role:?}, waits: {waits})");
            async move {
                let result = if waits {
                    role.try_lock(redlock).wait(PATIENCE).await
                } else {
                    self.try_while_tied(redlock, role).await
                };
                match result {
                    Ok(guard) => self.hold(&who, guard).await,
                    Err(error) if waits => {
                        self.check_time_free();
                        self.record.violated(format!("{who}: {error}"));
                    }
                    Err(error) => self.record.refused(&who, &error),
                }
            }
        });
        join_all(rivals).await;
        if self.winners.get() == 0 {
            self.record.violated("the lock stays free: no rival won");
        }
    }

    /// Asks without waiting. Like the client of a web service, asks again if the error gives a time
    /// to retry that is too short for a lease.
    async fn try_while_tied(&self, redlock: &Redlock, role: Role) -> Result<Guard, LockError> {
        loop {
            match role.try_lock(redlock).await {
                Err(LockError::Contended { retry_after, .. }) if retry_after <= POLL => {
                    sleep(retry_after).await;
                }
                result => return result,
            }
        }
    }

    /// Records a violation if the rivals have left the lock free for too long.
    fn check_time_free(&self) {
        let free_for = self.free_since.get().elapsed();
        let has_had_winner = self.winners.get() > 0;
        let poll = if has_had_winner { POLL } else { Duration::ZERO };
        if self.holders.get() == 0 && free_for > BOUND * self.round_trip + poll {
            self.record.violated(format!(
                "the lock stays free for {:.0} round trips of {:?}",
                free_for.div_duration_f64(self.round_trip),
                self.round_trip
            ));
        }
    }

    /// Checks how long the lock was free, and works for a round trip.
    async fn hold(&self, who: &str, guard: Guard) {
        self.record.note(format!("{who} has the lock"));
        self.check_time_free();
        if self.winners.get() == 0 && self.free_since.get().elapsed() > 3 * self.round_trip {
            self.record.met("race with a tie");
        }
        self.winners.set(self.winners.get() + 1);
        self.holders.set(self.holders.get() + 1);
        sleep(self.round_trip).await;
        self.record.note(format!("{who} leaves"));
        drop(guard);
        self.holders.set(self.holders.get() - 1);
        self.free_since.set(Instant::now());
    }
}
