//! The leases for single changes: which record has one, and which needs one. No I/O.
//!
//! A process keeps the lease of a record while it has changes for it, but only for its turn. Then it releases the lease
//! and asks again, so that other processes get their turns.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::time::{Duration, Instant};

use redlock::{Guard, Lease};

use crate::domain::operation::StockKey;
use crate::failpoint;
use crate::metrics::Meters;

/// How long a process keeps a lease.
#[derive(Debug, Clone, Copy)]
struct Terms {
    /// After this time it releases the lease, and asks again.
    turn: Duration,
    /// How long the lease may be unused.
    linger: Duration,
}

/// The terms while no other process wants the record.
const UNCONTENDED: Terms = Terms {
    turn: Duration::from_millis(250),
    linger: Duration::from_millis(200),
};

/// The terms while other processes want the record. Their requests wait for the turns of all others. Nothing is written
/// while a lease changes hands, which takes about as long as a transaction, so a much shorter turn costs rate.
const CONTENDED: Terms = Terms {
    turn: Duration::from_millis(10),
    linger: Duration::from_millis(2),
};

/// The leases of all records.
#[derive(Debug)]
pub(in crate::engine) struct LeaseTable {
    meters: Meters,
    /// `None` while a lease is requested.
    records: HashMap<StockKey, Option<HeldLease>>,
    /// Leases that have to be requested now.
    wanted: Vec<WantedLease>,
}

/// A lease that has to be requested.
#[derive(Debug)]
pub(super) struct WantedLease {
    pub(super) key: StockKey,
    /// Its fencing token has to be larger than this.
    pub(super) fence_floor: u64,
    /// When the first request that needs it gives up.
    pub(super) until: Instant,
    /// The lease whose turn is over. It has to be released first.
    pub(super) previous: Option<Guard>,
}

#[derive(Debug)]
struct HeldLease {
    guard: Guard,
    turn_ends: Instant,
    last_used: Instant,
    /// How long the lease may be unused.
    linger: Duration,
    was_used: bool,
}

impl LeaseTable {
    pub(super) fn new(meters: Meters) -> Self {
        Self {
            meters,
            records: HashMap::new(),
            wanted: Vec::new(),
        }
    }

    pub(in crate::engine) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// The leases that have to be requested now.
    pub(super) fn take_wanted(&mut self) -> Vec<WantedLease> {
        std::mem::take(&mut self.wanted)
    }

    /// Requests a lease if there is none.
    pub(in crate::engine) fn want(&mut self, key: StockKey, until: Instant) {
        if !self.records.contains_key(&key) {
            self.request(key, 0, until);
        }
    }

    /// Returns the lease of a record for the next batch. If there is none, or its turn is over, another one is requested.
    /// No other batch may be under way: the lease may be released.
    pub(in crate::engine) fn use_lease(
        &mut self,
        key: StockKey,
        until: Instant,
        now: Instant,
    ) -> Option<Lease> {
        self.want(key, until);
        let held = self.records.get_mut(&key)?.as_mut()?;
        let is_valid = held.guard.is_valid();
        // A lease may arrive during a transaction that outlasts its turn. The next batch still uses it.
        if is_valid && (now < held.turn_ends || !held.was_used) {
            held.last_used = now;
            if std::mem::replace(&mut held.was_used, true) {
                self.meters.handovers.increment(1);
                failpoint::reached("redlocked-next-batch");
            }
            return Some(Lease::clone(&held.guard));
        }
        if is_valid {
            self.meters.yielded.increment(1);
        } else {
            self.meters.lost.increment(1);
        }
        self.request(key, 0, until);
        None
    }

    /// Requests another lease for a record whose lease is lost, or stale: then the next token has to be above
    /// `fence_floor`. Does nothing if that has been done already.
    pub(in crate::engine) fn replace(&mut self, key: StockKey, fence_floor: u64, until: Instant) {
        if !matches!(self.records.get(&key), Some(None)) {
            if fence_floor > 0 {
                self.meters.stale.increment(1);
            } else {
                self.meters.lost.increment(1);
            }
            self.request(key, fence_floor, until);
        }
    }

    fn request(&mut self, key: StockKey, fence_floor: u64, until: Instant) {
        let previous = self
            .records
            .insert(key, None)
            .flatten()
            .map(|held| held.guard);
        self.wanted.push(WantedLease {
            key,
            fence_floor,
            until,
            previous,
        });
    }

    /// A requested lease was granted. It is contended if other processes want it.
    pub(in crate::engine) fn grant(
        &mut self,
        key: StockKey,
        guard: Guard,
        is_contended: bool,
        now: Instant,
    ) {
        let Terms { turn, linger } = if is_contended { CONTENDED } else { UNCONTENDED };
        let held = HeldLease {
            guard,
            turn_ends: now + turn,
            last_used: now,
            linger,
            was_used: false,
        };
        self.records.insert(key, Some(held));
    }

    /// A requested lease was refused.
    pub(in crate::engine) fn refuse(&mut self, key: StockKey) {
        self.records.remove(&key);
    }

    /// Removes the leases that no batch has used for a while. Keeps a new lease if a request needs it.
    /// No batch may be under way.
    pub(in crate::engine) fn take_unused(
        &mut self,
        now: Instant,
        is_needed: impl Fn(StockKey) -> bool,
    ) -> Vec<Guard> {
        let is_idle =
            |held: &HeldLease| now.saturating_duration_since(held.last_used) >= held.linger;
        let is_unused = |key, held: &HeldLease| is_idle(held) && (held.was_used || !is_needed(key));
        let unused = self
            .records
            .extract_if(|key, held| held.as_ref().is_some_and(|held| is_unused(*key, held)));
        unused.filter_map(|(_, held)| Some(held?.guard)).collect()
    }

    /// Removes all leases.
    pub(super) fn take_all(&mut self) -> Vec<Guard> {
        self.records
            .extract_if(|_, held| held.is_some())
            .filter_map(|(_, held)| Some(held?.guard))
            .collect()
    }
}
