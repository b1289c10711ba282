//! The readers of one process that share a claim. The nodes list them as one reader, and one
//! renewal serves them all.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::{Inner, Lease};
use crate::clock::Moment;
use crate::error::ExtendError;
use crate::mutex::Mutex;
use crate::node::Request;
use crate::protocol::fencing::TokenRange;
use crate::protocol::limits::LockOptions;
use crate::round::Round;
use crate::round::nodes::HungNodes;

/// The guards of the readers that share one claim.
pub(crate) struct Readers {
    // NOTE: never lock this mutex while holding the state of a lease. `newest_lease_validity`
    // locks them in the opposite order.
    state: Mutex<State>,
}

struct State {
    /// The number of guards. A guard is counted before its lease exists, so that the claim cannot
    /// be released in between.
    guards: usize,
    /// The leases of the guards, by id.
    leases: BTreeMap<u64, Weak<Inner>>,
    /// Stays open for a short time after the nodes admit a reader. While it is open, more readers
    /// can join without asking the nodes.
    range: TokenRange,
    /// Whether the last reader to ask the nodes was turned away because a writer may be waiting.
    is_wanted: bool,
}

impl Readers {
    /// Creates the state for a newly won claim, which has one reader.
    pub(super) fn new(range: TokenRange) -> Self {
        let state = State {
            guards: 1,
            leases: BTreeMap::new(),
            range,
            is_wanted: false,
        };
        Self {
            state: Mutex::new(state),
        }
    }

    pub(super) fn token_range(&self) -> TokenRange {
        self.state.lock().range
    }

    pub(super) fn try_add_guard(&self) -> bool {
        let mut state = self.state.lock();
        if state.guards == 0 {
            return false;
        }
        state.guards += 1;
        true
    }

    pub(super) fn register_lease(&self, lease: &Lease) {
        let inner = Arc::downgrade(&lease.inner);
        self.state.lock().leases.insert(lease.inner.id, inner);
    }

    /// Removes the guard of `lease`, and returns whether it was the last one.
    pub(super) fn leave(&self, lease: &Lease) -> bool {
        let mut state = self.state.lock();
        state.leases.remove(&lease.inner.id);
        state.guards -= 1;
        state.guards == 0
    }

    /// Returns the remaining validity of the newest lease that is still valid.
    fn newest_lease_validity(&self, now: Moment) -> Option<Duration> {
        self.state
            .lock()
            .leases()
            .rev()
            .find_map(|lease| lease.remaining_validity(now))
    }
}

impl State {
    fn leases(&self) -> impl DoubleEndedIterator<Item = Lease> {
        let leases = self.leases.values().filter_map(Weak::upgrade);
        leases.map(|inner| Lease { inner })
    }
}

impl Lease {
    /// Returns the leases of the other readers under this claim.
    pub(super) fn other_readers(&self) -> Vec<Self> {
        let Some(readers) = self.inner.grant.holders.readers() else {
            return Vec::new();
        };
        let state = readers.state.lock();
        let others = state
            .leases()
            .filter(|lease| lease.inner.id != self.inner.id);
        others.collect()
    }

    /// Creates a lease under this claim for a reader that arrives late. The lease must be
    /// [confirmed](Self::confirm_late_reader) before it is used. Returns `None` if the reader needs
    /// its own claim.
    ///
    /// The reader gets the claim's token. That token is still larger than every earlier writer's,
    /// because no writer can have held the lock while one of the claim's leases was valid.
    pub(crate) fn lease_for_late_reader(
        &self,
        options: LockOptions,
        was_contended: bool,
    ) -> Option<Self> {
        let Inner { grant, nodes, .. } = &*self.inner;
        let is_plain = self.inner.at_least.is_zero() && !self.inner.has_own_owner;
        if !is_plain || grant.token.get() <= options.floor {
            return None;
        }
        let now = nodes.clock.now();
        let left = grant.holders.readers()?.newest_lease_validity(now)?;
        let max_validity = nodes.limits.validity(options.ttl, Duration::ZERO)?;
        let mut late = grant.clone();
        late.start = now;
        late.deadline = now.after(left.min(max_validity));
        late.was_contended = was_contended;
        self.new_under_same_claim(late, options)
    }

    /// Extends a late reader's lease to its full ttl, which proves that a quorum still lists the
    /// claim. The round may take `extra` longer while connections come up.
    pub(crate) async fn confirm_late_reader(&self, extra: Duration) -> Result<(), ExtendError> {
        let ttl = self.inner.state.lock().ttl;
        let limit = self.inner.nodes.limits.round_timeout(ttl);
        let extension = self
            .run_extension(ttl, HungNodes::Skip, limit, extra)
            .await?;
        // Restore the key on nodes that have lost it. Periodic renewals normally do this, but
        // overlapping readers can hold the lock for a long time without any of them staying until
        // its first renewal.
        self.heal_in_background(extension.round);
        Ok(())
    }

    /// Records that no writer is waiting, which lets more readers join for a short time without
    /// asking the nodes.
    pub(crate) fn record_no_waiting_writer(&self) {
        let Inner { grant, nodes, .. } = &*self.inner;
        if let Some(readers) = grant.holders.readers() {
            let range = TokenRange::new(grant.range.top, nodes.clock.now(), grant.was_contended);
            let mut state = readers.state.lock();
            state.range = range;
            state.is_wanted = false;
        }
    }

    /// Records that a writer may be waiting for this claim's readers to finish.
    pub(crate) fn record_waiting_writer(&self) {
        if let Some(readers) = self.inner.grant.holders.readers() {
            readers.state.lock().is_wanted = true;
        }
    }

    /// Whether a waiting writer has been [recorded](Self::record_waiting_writer) since a reader was
    /// last admitted.
    pub(crate) fn is_wanted_by_writer(&self) -> bool {
        let readers = self.inner.grant.holders.readers();
        readers.is_some_and(|readers| readers.state.lock().is_wanted)
    }

    /// Asks the nodes whether they still list the claim. A reader that leaves before the others
    /// needs this because it sends no release. Returns `None` if this is the last reader, or if the
    /// nodes have just admitted one.
    pub(crate) fn start_claim_check_if_needed(&self) -> Option<Arc<Round>> {
        let Inner { grant, nodes, .. } = &*self.inner;
        let state = grant.holders.readers()?.state.lock();
        if state.guards == 1 || state.range.is_handover_window_open(nodes.clock.now()) {
            return None;
        }
        drop(state);
        // `Raise` normally raises a node's fencing counter. The nodes have this token already, so
        // the request changes nothing. Its reply tells whether the node still lists this reader.
        let request = Request::Raise {
            claim: Arc::clone(&grant.claim),
            token: grant.range.top,
        };
        Some(nodes.start_round(|_| Some(request.clone())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::limits::Access;
    use crate::{Redlock, SimNode};

    const SECOND: Duration = Duration::from_secs(1);

    fn manager() -> (Redlock, LockOptions) {
        let redlock = Redlock::builder().node(SimNode::new("a")).build().unwrap();
        (redlock, LockOptions::plain(Access::Shared, 10 * SECOND))
    }

    /// One thread can find the lease in the queue just before another one releases it.
    #[tokio::test(start_paused = true)]
    async fn a_reader_cannot_join_a_claim_whose_last_reader_has_left() {
        let (redlock, options) = manager();
        let guard = redlock.lock_shared("catalog").await.unwrap();
        let lease = Lease::clone(&guard);
        drop(guard);
        assert!(lease.lease_for_next_task(options).is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_reader_begins_with_the_validity_that_the_claim_has_left() {
        let (redlock, mut options) = manager();
        let first = redlock.lock_shared("catalog").await.unwrap();
        tokio::time::sleep(SECOND).await;
        options.floor = first.fence().get() - 1;
        let late = first.lease_for_late_reader(options, false).unwrap();
        assert_eq!(late.validity(), first.validity());
    }

    #[tokio::test(start_paused = true)]
    async fn a_renewal_serves_only_the_valid_readers_that_want_the_same_one() {
        let (redlock, options) = manager();
        let reader = || redlock.lock_shared("catalog");
        let first = reader().await.unwrap();
        let alike = reader().await.unwrap();
        let shorter = reader().ttl(9 * SECOND).await.unwrap();
        let unrenewed = reader().renew(false).await.unwrap();
        let untaken = first.lease_for_next_task(options).unwrap();
        let expired = reader().await.unwrap();
        tokio::time::sleep(SECOND).await;
        let now = first.inner.nodes.clock.now();
        expired.inner.state.lock().deadline = now;

        first.renew(SECOND).await.unwrap();
        assert_eq!(alike.validity(), first.validity());
        for other in [&*shorter, &*unrenewed, &untaken] {
            assert!(other.validity() < first.validity(), "{other:?}");
        }
        assert_eq!(expired.remaining_validity(now), None);
    }
}
