//! Counts and bounds the requests that wait for one node.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::node::Request;

/// Most requests that wait for an answer of one node. A hung node must not exhaust the memory.
const REQUESTS: usize = 16 * 1024;
/// Most renewals in addition. Leases must not be lost because many callers ask for new ones.
const RENEWALS: usize = 8 * 1024;
/// Most refused releases that are sent again. Beyond this limit, keys expire with their ttl.
const POSTPONED: usize = 16 * 1024;

/// The requests of one node that have no answer yet.
pub(super) struct Backlog {
    requests: Slots,
    renewals: Slots,
    /// Releases have no limit of their own, because each follows an acquire.
    pub(super) releases: Slots,
    /// The releases that the node has refused. They also count as `releases`.
    pub(super) postponed: Slots,
}

/// A bounded number of requests of one kind.
pub(super) struct Slots {
    free: Arc<Semaphore>,
    pub(super) most: usize,
}

/// Counts a request until it is dropped.
pub(super) type Slot = OwnedSemaphorePermit;

impl Backlog {
    pub(super) fn new() -> Self {
        Self {
            requests: Slots::new(REQUESTS),
            renewals: Slots::new(RENEWALS),
            releases: Slots::new(Semaphore::MAX_PERMITS),
            postponed: Slots::new(POSTPONED),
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

    #[cfg(feature = "sim")]
    pub(super) fn is_empty(&self) -> bool {
        self.requests.taken() + self.renewals.taken() + self.releases.taken() == 0
    }
}

impl Slots {
    fn new(most: usize) -> Self {
        let free = Arc::new(Semaphore::new(most));
        Self { free, most }
    }

    /// Takes a slot. `None` if all are taken.
    pub(super) fn take(&self) -> Option<Slot> {
        Arc::clone(&self.free).try_acquire_owned().ok()
    }

    pub(super) fn taken(&self) -> usize {
        self.most - self.free.available_permits()
    }
}
