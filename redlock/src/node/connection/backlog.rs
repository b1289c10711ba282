//! Counts and bounds the requests that wait for one node.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::node::Request;

/// The maximum number of requests waiting for one node, so that a hung node cannot exhaust the
/// client's memory.
const MAX_PENDING_REQUESTS: usize = 16 * 1024;
/// The maximum number of waiting renewals. They are counted separately, so that a flood of new lock
/// requests cannot cost existing leases.
const MAX_PENDING_RENEWALS: usize = 8 * 1024;
/// The maximum number of rejected releases kept for a retry. Any further keys are left to expire
/// with their ttl.
const MAX_POSTPONED_RELEASES: usize = 16 * 1024;

/// The requests of one node that have no response yet.
pub(super) struct Backlog {
    requests: Slots,
    renewals: Slots,
    /// Releases have no limit of their own, because each follows an acquire.
    pub(super) releases: Slots,
    /// The releases that the node has rejected. They also count as `releases`.
    pub(super) postponed: Slots,
}

/// A bounded number of requests of one kind.
pub(super) struct Slots {
    taken: Arc<AtomicUsize>,
    pub(super) capacity: usize,
}

/// Counts a request until it is dropped. An atomic counter is cheaper than a semaphore, which locks
/// a mutex.
pub(super) struct Slot(Arc<AtomicUsize>);

impl Backlog {
    pub(super) fn new() -> Self {
        Self {
            requests: Slots::new(MAX_PENDING_REQUESTS),
            renewals: Slots::new(MAX_PENDING_RENEWALS),
            releases: Slots::new(usize::MAX),
            postponed: Slots::new(MAX_POSTPONED_RELEASES),
        }
    }

    /// Returns the slots for requests like this one.
    pub(super) fn slots(&self, request: &Request) -> &Slots {
        match request {
            Request::Release { .. } => &self.releases,
            Request::Extend { .. } => &self.renewals,
            _ => &self.requests,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.requests.taken_count() + self.renewals.taken_count() + self.releases.taken_count()
    }

    #[cfg(any(test, feature = "sim"))]
    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl Slots {
    fn new(capacity: usize) -> Self {
        let taken = Arc::default();
        Self { taken, capacity }
    }

    /// Takes a slot, or returns `None` if all are taken.
    pub(super) fn try_take(&self) -> Option<Slot> {
        let one_more = |taken| (taken < self.capacity).then(|| taken + 1);
        self.taken
            .try_update(Ordering::AcqRel, Ordering::Acquire, one_more)
            .ok()?;
        Some(Slot(Arc::clone(&self.taken)))
    }

    pub(super) fn taken_count(&self) -> usize {
        self.taken.load(Ordering::Acquire)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}
