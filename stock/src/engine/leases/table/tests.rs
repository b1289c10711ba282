//! In any order of events, a record has one lease at a time, and each record that wants a lease
//! gets one in the end.

use std::assert_matches;
use std::collections::{HashMap, HashSet};

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use redlock::{Redlock, RestartGuard, SimNode};

use super::*;

/// A lease that is held for so long is lost.
const TOO_LONG: Duration = Duration::from_millis(1);

const RECORDS: u64 = 4;

/// A table, and the requests for leases that are under way.
struct World {
    table: LeaseTable,
    redlock: Redlock,
    rng: StdRng,
    now: Instant,
    wanted: Vec<WantedLease>,
    /// The largest token of each record that a batch has used.
    fences: HashMap<StockKey, u64>,
    /// Tokens that were found to be too small.
    floors: HashMap<StockKey, u64>,
}

impl World {
    fn new(seed: u64) -> Self {
        let redlock = Redlock::builder()
            .node(SimNode::new("node"))
            .restart_guard(RestartGuard::Off)
            .build()
            .unwrap();
        let (rng, now) = (StdRng::seed_from_u64(seed), Instant::now());
        let (wanted, fences, floors) = (Vec::new(), HashMap::new(), HashMap::new());
        Self {
            table: LeaseTable::new(RepositoryMetrics::new("test")),
            redlock,
            rng,
            now,
            wanted,
            fences,
            floors,
        }
    }

    fn record(&mut self) -> StockKey {
        StockKey::new(self.rng.random_range(1..=RECORDS), 0).unwrap()
    }

    /// Takes over the leases that the table wants by now.
    fn take_wanted(&mut self) {
        self.wanted.extend(self.table.take_wanted());
        let keys: HashSet<_> = self.wanted.iter().map(|wanted| wanted.key).collect();
        assert_eq!(
            keys.len(),
            self.wanted.len(),
            "a second lease is requested: {:?}",
            self.wanted
        );
        for key in keys {
            let is_requested = matches!(
                self.table.records.get(&key),
                Some(LeaseState::Requested { .. })
            );
            assert!(
                is_requested,
                "a lease is requested for {key}, which has one"
            );
        }
    }

    /// Responds to one of the requests for leases.
    async fn respond(&mut self, kindly: bool) {
        if self.wanted.is_empty() {
            return;
        }
        let wanted = self
            .wanted
            .swap_remove(self.rng.random_range(0..self.wanted.len()));
        let chance = if kindly {
            9
        } else {
            self.rng.random_range(0..10)
        };
        if chance == 0 {
            // Simulate a failed request for a lease. The table then forgets the smallest fencing
            // token that it needs for this record, so the test must forget it too: the next lease
            // may have a smaller token.
            self.floors.remove(&wanted.key);
            return self.table.forget_request(wanted.key);
        }
        // Release the previous lease first, because it would block the new lease of the same
        // record.
        if let Some(previous) = wanted.previous {
            let _ = previous.release().await;
        }
        let request = self
            .redlock
            .lock(wanted.key.lock_key())
            .fence_floor(wanted.fence_floor);
        let request = if chance < 3 {
            request.max_hold(TOO_LONG)
        } else {
            request
        };
        let guard = request
            .wait(Duration::from_secs(5))
            .await
            .expect("the record has no other lease");
        let is_contended = self.rng.random();
        self.table
            .store_granted(wanted.key, guard, is_contended, self.now);
    }

    /// A batch uses the lease of a record, and may find that it is stale or lost.
    fn use_lease(&mut self, key: StockKey, kindly: bool) -> bool {
        self.now += Duration::from_nanos(1);
        let Admission::UnderLease(lease) = self.table.admit(key, self.now, self.now) else {
            return false;
        };
        let fence = lease.fence().get();
        let last = self.fences.insert(key, fence).unwrap_or_default();
        assert!(fence >= last, "tokens of {key} do not grow");
        assert!(
            fence > self.floors.get(&key).copied().unwrap_or_default(),
            "a stale lease of {key} is used again"
        );
        match if kindly {
            9
        } else {
            self.rng.random_range(0..10)
        } {
            0 => self.table.replace(key, 0, self.now),
            1 => {
                let floor = fence + 1_000;
                self.floors.insert(key, floor);
                self.table.replace(key, floor, self.now);
                // Report the stale lease twice, as two requests of the same batch would.
                self.table.replace(key, floor, self.now);
            }
            _ => {}
        }
        true
    }

    async fn step(&mut self) {
        let key = self.record();
        match self.rng.random_range(0..10) {
            0..=1 => self.table.request_if_needed(key, self.now, self.now),
            2..=4 => self.respond(false).await,
            5..=7 => drop(self.use_lease(key, false)),
            8 => self.table.release_unused(self.now, |needed| needed == key),
            _ => self.now += Duration::from_millis(self.rng.random_range(0..100)),
        }
        self.take_wanted();
    }

    /// At the end, each record gets a lease.
    async fn end(&mut self) {
        for number in 1..=RECORDS {
            let key = StockKey::new(number, 0).unwrap();
            for attempt in 0.. {
                assert!(attempt < 10, "{key} gets no lease: {:?}", self.table);
                if self.use_lease(key, true) {
                    break;
                }
                self.take_wanted();
                while !self.wanted.is_empty() {
                    self.respond(true).await;
                }
            }
        }
        drop(self.table.take_all());
        assert!(self.table.is_empty(), "a lease is left: {:?}", self.table);
    }
}

#[tokio::test]
async fn each_record_has_at_most_one_lease_and_eventually_gets_one() {
    for seed in 0..100 {
        let mut world = World::new(seed);
        for _ in 0..200 {
            world.step().await;
        }
        world.end().await;
    }
}

#[tokio::test]
async fn a_lease_that_arrives_during_a_long_transaction_is_used_once() {
    let mut world = World::new(0);
    let key = world.record();
    world.table.request_if_needed(key, world.now, world.now);
    world.take_wanted();
    world.respond(true).await;
    world.now += Duration::from_secs(1);
    world.table.release_unused(world.now, |_| true);
    assert!(
        world.use_lease(key, true),
        "the lease was released without any use"
    );
    assert!(!world.use_lease(key, true), "its turn is over");
}

#[tokio::test]
async fn without_a_quorum_jobs_run_without_leases_and_lease_requests_are_throttled() {
    let mut world = World::new(0);
    let table = &mut world.table;
    table.set_quorum(false, world.now);
    for (pauses, requests) in [(0, 0), (1, 1)] {
        let now = world.now + pauses * QUORUM_RETRY_INTERVAL;
        for variant in 1..=RECORDS {
            let admission = table.admit(StockKey::new(variant, 0).unwrap(), now, now);
            assert_matches!(admission, Admission::WithoutLease);
        }
        assert_eq!(table.take_wanted().len(), requests);
    }
}
