//! Tracks which records this process has leases for, and decides which jobs may begin. Does no I/O.
//!
//! A process keeps the lease of a record while it has changes for it, but only for its turn. Then
//! it releases the lease and asks again, so that other processes get their turns.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::time::{Duration, Instant};

use redlock::{Guard, Lease};

use super::held::HeldLease;
use crate::domain::operation::StockKey;
use crate::failpoint;
use crate::metrics::RepositoryMetrics;

/// The pause between lease requests while the lock nodes have no quorum.
const QUORUM_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// The leases of all records.
#[derive(Debug)]
pub(in crate::engine) struct LeaseTable {
    meters: RepositoryMetrics,
    records: HashMap<StockKey, LeaseState>,
    /// Leases that have to be requested now.
    wanted: Vec<WantedLease>,
    /// When to ask the lock nodes again. Set only while they have no quorum.
    no_quorum_until: Option<Instant>,
}

#[derive(Debug)]
enum LeaseState {
    Requested { since: Instant },
    Held(HeldLease),
}

/// A lease that has to be requested.
#[derive(Debug)]
pub(super) struct WantedLease {
    pub(super) key: StockKey,
    /// The new lease's fencing token has to be larger than this value.
    pub(super) fence_floor: u64,
    /// The deadline of the job that has triggered this request. Other jobs that need the lease do
    /// not change it.
    pub(super) deadline: Instant,
    /// The record's previous lease, which has to be released first. Its turn is over, or it is
    /// lost or stale.
    pub(super) previous: Option<Guard>,
}

/// Whether a job may be in the next transaction.
#[derive(Debug)]
pub(in crate::engine) enum Admission {
    UnderLease(Lease),
    WithoutLease,
    /// The job waits for its lease, which was requested at `since`.
    Waiting {
        since: Instant,
    },
}

impl LeaseTable {
    pub(super) fn new(meters: RepositoryMetrics) -> Self {
        Self {
            meters,
            records: HashMap::new(),
            wanted: Vec::new(),
            no_quorum_until: None,
        }
    }

    pub(in crate::engine) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// The leases that have to be requested now.
    pub(super) fn take_wanted(&mut self) -> Vec<WantedLease> {
        std::mem::take(&mut self.wanted)
    }

    /// Requests the lease of a record, unless this process holds it or has requested it. While the
    /// lock nodes have no quorum, makes at most one such request per `QUORUM_RETRY_INTERVAL`.
    pub(in crate::engine) fn request_if_needed(
        &mut self,
        key: StockKey,
        deadline: Instant,
        now: Instant,
    ) {
        let is_pausing = self.no_quorum_until.is_some_and(|until| now < until);
        if is_pausing || self.records.contains_key(&key) {
            return;
        }
        self.no_quorum_until = self.no_quorum_until.map(|_| now + QUORUM_RETRY_INTERVAL);
        self.queue_request(key, 0, deadline, now);
    }

    /// Decides whether a job runs under its lease, waits for it, or runs without it because the
    /// lock nodes have no quorum.
    ///
    /// All jobs of a transaction must get the same `now`. No other transaction may be under way,
    /// because this call gives up a lease whose turn is over.
    pub(in crate::engine) fn admit(
        &mut self,
        key: StockKey,
        deadline: Instant,
        now: Instant,
    ) -> Admission {
        self.request_if_needed(key, deadline, now);
        if let Some(lease) = self.use_or_request_lease(key, deadline, now) {
            return Admission::UnderLease(lease);
        }
        let has_quorum = self.no_quorum_until.is_none();
        match self.records.get(&key) {
            Some(&LeaseState::Requested { since }) if has_quorum => Admission::Waiting { since },
            _ => Admission::WithoutLease,
        }
    }

    /// Returns the lease of a record, and marks it as used. If the lease is lost or its turn is
    /// over, requests a new lease and returns `None`.
    fn use_or_request_lease(
        &mut self,
        key: StockKey,
        deadline: Instant,
        now: Instant,
    ) -> Option<Lease> {
        let Some(LeaseState::Held(held)) = self.records.get_mut(&key) else {
            return None;
        };
        if held.used_at != Some(now) {
            let ended = if !held.guard.is_valid() {
                Some(&self.meters.lost_leases)
            } else {
                held.is_turn_over(now)
                    .then_some(&self.meters.yielded_leases)
            };
            if let Some(ended) = ended {
                ended.increment(1);
                self.queue_request(key, 0, deadline, now);
                return None;
            }
            if held.used_at.replace(now).is_some() {
                self.meters.handovers.increment(1);
                failpoint::reached("redlocked-next-batch");
            }
        }
        Some(Lease::clone(&held.guard))
    }

    /// Replaces a lost or stale lease: requests a new lease with a token above `fence_floor`. Does
    /// nothing if a request for this record is already pending.
    pub(in crate::engine) fn replace(
        &mut self,
        key: StockKey,
        fence_floor: u64,
        deadline: Instant,
    ) {
        if !matches!(self.records.get(&key), Some(LeaseState::Requested { .. })) {
            if fence_floor > 0 {
                self.meters.stale_leases.increment(1);
            } else {
                self.meters.lost_leases.increment(1);
            }
            self.queue_request(key, fence_floor, deadline, Instant::now());
        }
    }

    fn queue_request(&mut self, key: StockKey, fence_floor: u64, deadline: Instant, now: Instant) {
        let previous = self
            .records
            .insert(key, LeaseState::Requested { since: now });
        self.wanted.push(WantedLease {
            key,
            fence_floor,
            deadline,
            previous: previous.and_then(LeaseState::into_guard),
        });
    }

    /// Stores a granted lease. `is_contended` says whether other processes want the lease.
    pub(super) fn store_granted(
        &mut self,
        key: StockKey,
        guard: Guard,
        is_contended: bool,
        now: Instant,
    ) {
        let held = HeldLease::new(guard, is_contended, now);
        self.records.insert(key, LeaseState::Held(held));
    }

    /// Forgets a failed lease request, so that a job can request the lease again.
    pub(super) fn forget_request(&mut self, key: StockKey) {
        self.records.remove(&key);
    }

    /// Notes whether the lock nodes have a quorum. Returns true if the state has changed.
    pub(super) fn set_quorum(&mut self, has_quorum: bool, now: Instant) -> bool {
        let had_quorum = self.no_quorum_until.is_none();
        self.no_quorum_until = (!has_quorum).then_some(now + QUORUM_RETRY_INTERVAL);
        had_quorum != has_quorum
    }

    /// Releases the leases that no transaction has used for a while. Keeps a new lease if a job
    /// needs it. No transaction may be under way.
    pub(in crate::engine) fn release_unused(
        &mut self,
        now: Instant,
        is_needed: impl Fn(StockKey) -> bool,
    ) {
        self.records.retain(|key, state| match state {
            LeaseState::Requested { .. } => true,
            LeaseState::Held(held) => {
                !held.is_idle(now) || (held.used_at.is_none() && is_needed(*key))
            }
        });
    }

    /// Removes all leases.
    pub(super) fn take_all(&mut self) -> Vec<Guard> {
        let states = self.records.drain().map(|(_, state)| state);
        states.filter_map(LeaseState::into_guard).collect()
    }
}

impl LeaseState {
    fn into_guard(self) -> Option<Guard> {
        match self {
            Self::Held(held) => Some(held.guard),
            Self::Requested { .. } => None,
        }
    }
}
