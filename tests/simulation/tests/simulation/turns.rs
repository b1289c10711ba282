//! Turns: managers that keep asking for one name all get it while the lists of waiters fail, and
//! get it in the order of their arrival while nothing fails.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt;
use rand::rngs::StdRng;
use redlock::{Redlock, SimNetwork};
use tokio::time::{Instant, sleep};

use crate::faults::list_faults;
use crate::plan::{Plan, millis};
use crate::record::Record;
use crate::world::{fleet_and_managers, rest};

/// The longest way of a message.
const LATENCY: Duration = millis(2);
/// A request is listed within this time, even if it has to subscribe or to await a release first.
const TIME_TO_LINE_UP: Duration = millis(16);
/// The longest time that the lock may stay free while the lists fail: one poll, and some ties.
const MAX_GAP_WITH_FAULTS: Duration = millis(1_250);
/// The same while nothing fails: a release, its notice, and an acquire with its write-back.
const MAX_GAP: Duration = millis(25);
const PATIENCE: Duration = Duration::from_secs(30);

/// The cases that a run over all seeds must have.
pub(crate) const WANTED: [&str; 4] = [
    "hand-over",
    "lost list",
    "unwritable list",
    "wait behind several",
];

/// Managers that compete for one name until `end`.
struct Contest<'a> {
    record: &'a Record,
    has_faults: bool,
    end: Instant,
    /// Since when each waiting manager has waited.
    waiting: RefCell<BTreeMap<usize, Instant>>,
    free_since: Cell<Instant>,
}

pub(crate) async fn world(plan: &Plan, record: &Record) {
    let (fleet, managers) = fleet_and_managers(plan);
    for link in fleet.links.iter().flatten() {
        link.set(SimNetwork::new().latency(millis(1)..=LATENCY));
    }
    join_all(managers.iter().map(|(redlock, _)| redlock.ready(PATIENCE))).await;
    for (round, has_faults) in [(0, true), (100, false)] {
        record.note(format!("a contest begins, with faults: {has_faults}"));
        let contest = Contest {
            record,
            has_faults,
            end: Instant::now() + plan.round,
            waiting: RefCell::default(),
            free_since: Cell::new(Instant::now()),
        };
        let rivals = managers.iter().enumerate().map(|(number, (redlock, _))| {
            let rng = plan.rng(6_000 + round + number as u64);
            contest.compete(number, redlock, plan.seed.is_multiple_of(3), rng)
        });
        let faults = async {
            if has_faults {
                list_faults(record, &fleet, plan.rng(7_000), contest.end).await;
            }
        };
        tokio::join!(join_all(rivals), faults);
        rest(plan, record, &fleet, &managers).await;
        if fleet.nodes.iter().any(|node| node.waiters("a").is_some()) {
            record.violated("a list outlives its waiters");
        }
    }
}

impl Contest<'_> {
    /// Takes turns until the end. With `has_loops`, no manager pauses, so they keep their turns.
    async fn compete(&self, number: usize, redlock: &Redlock, has_loops: bool, mut rng: StdRng) {
        // A manager ignores the lists until it has met another one. So the first holder outlasts
        // all first requests, and awaits the response to its release.
        let mut is_first_holder = number == 0;
        sleep(millis(10 * number as u64)).await;
        while Instant::now() < self.end {
            let asked = self.record.asks(format!("manager {number}"), &["a"], false);
            self.waiting.borrow_mut().insert(number, Instant::now());
            let guard = match redlock.lock("a").wait(PATIENCE).await {
                Ok(guard) => guard,
                Err(error) => return self.record.violated(format!("{number} starves: {error}")),
            };
            let section = self.record.enters(asked, &guard);
            self.check_grant(number);
            let work = if is_first_holder {
                100
            } else {
                rng.random_range(1..12)
            };
            sleep(millis(work)).await;
            drop(section);
            self.free_since.set(Instant::now());
            if has_loops && !is_first_holder {
                drop(guard);
            } else {
                guard.release().await.unwrap();
                sleep(millis(rng.random_range(0..30))).await;
            }
            is_first_holder = false;
        }
    }

    /// Checks how long the lock was free before manager `number` got it, and whom that overtook.
    fn check_grant(&self, number: usize) {
        let mut waiting = self.waiting.borrow_mut();
        let oldest = *waiting.values().min().unwrap();
        let asked_at = waiting.remove(&number).unwrap();
        let gap = self.free_since.get().max(oldest).elapsed();
        if gap
            > if self.has_faults {
                MAX_GAP_WITH_FAULTS
            } else {
                MAX_GAP
            }
        {
            self.record
                .violated(format!("the lock stays free for {gap:?}"));
        }
        if waiting.len() > 1 {
            self.record.met("wait behind several");
        }
        // Only a loop that keeps its turn gets the lock without any wait.
        let has_waited = !asked_at.elapsed().is_zero();
        let lead = asked_at - oldest;
        if !self.has_faults && has_waited && lead > TIME_TO_LINE_UP {
            self.record.violated(format!(
                "manager {number} overtakes a request that is {lead:?} older"
            ));
        }
    }
}
