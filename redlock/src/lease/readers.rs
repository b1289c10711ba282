//! The readers of one process that share a claim. The nodes list them as one reader, and one
//! renewal serves them all.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;

use super::{Inner, Lease};
use crate::clock::Moment;
use crate::error::ExtendError;
use crate::node::Request;
use crate::protocol::fencing::TokenRange;
use crate::protocol::limits::LockOptions;
use crate::round::Round;

/// The guards of a shared claim.
pub(crate) struct Readers {
    // NOTE: never lock this mutex while holding the state of a lease. `validity` locks them in the
    // opposite order.
    state: Mutex<State>,
}

struct State {
    /// A guard counts before its lease exists, so that the claim is not released meanwhile.
    guards: usize,
    /// The leases of the guards, by id.
    leases: BTreeMap<u64, Weak<Inner>>,
    /// Open for a moment after the nodes have admitted a reader.
    range: TokenRange,
    /// Whether the last reader that asked the nodes was rejected, because a writer may wait.
    is_wanted: bool,
}

impl Readers {
    /// Returns the one reader of a claim that was just won.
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

    pub(super) fn join(&self) -> bool {
        let mut state = self.state.lock();
        if state.guards == 0 {
            return false;
        }
        state.guards += 1;
        true
    }

    pub(super) fn register(&self, lease: &Lease) {
        let inner = Arc::downgrade(&lease.inner);
        self.state.lock().leases.insert(lease.inner.id, inner);
    }

    pub(super) fn leave(&self, lease: &Lease) -> bool {
        let mut state = self.state.lock();
        state.leases.remove(&lease.inner.id);
        state.guards -= 1;
        state.guards == 0
    }

    /// Returns the remaining validity of the newest lease that has some.
    fn validity(&self, now: Moment) -> Option<Duration> {
        self.state
            .lock()
            .leases()
            .rev()
            .find_map(|lease| lease.remaining(now))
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

    /// Returns a lease under this claim for a reader that comes late. It must be
    /// [confirmed](Self::confirm_late_reader) before it is used. `None` if the reader needs a claim
    /// of its own.
    ///
    /// The reader gets the token of the claim. That is above the token of every earlier writer,
    /// because no writer has had the lock while one of the leases was valid.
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
        let left = grant.holders.readers()?.validity(now)?;
        let max_validity = nodes.limits.validity(options.ttl, Duration::ZERO)?;
        let mut late = grant.clone();
        late.start = now;
        late.deadline = now.after(left.min(max_validity));
        late.was_contended = was_contended;
        self.new_under_same_claim(late, options)
    }

    /// Extends the lease of a late reader to its ttl, which shows that a quorum still lists the
    /// claim. The round may take `extra` longer while connections come up.
    pub(crate) async fn confirm_late_reader(&self, extra: Duration) -> Result<(), ExtendError> {
        let ttl = self.inner.state.lock().ttl;
        let limit = self.inner.nodes.limits.round_timeout(ttl);
        let extension = self.run_extension(ttl, limit, extra).await?;
        // Restore the key on nodes that have lost it. Periodic renewals normally do that. But
        // readers that overlap can keep the lock for long, while each of them leaves before its
        // first renewal is due.
        self.heal_in_background(extension.round);
        Ok(())
    }

    /// Notes that no writer waits. For a moment, further readers then join without asking the
    /// nodes.
    pub(crate) fn admit_readers(&self) {
        let Inner { grant, nodes, .. } = &*self.inner;
        if let Some(readers) = grant.holders.readers() {
            let range = TokenRange::new(grant.range.top, nodes.clock.now(), grant.was_contended);
            let mut state = readers.state.lock();
            state.range = range;
            state.is_wanted = false;
        }
    }

    /// Notes that a writer may wait for the readers of this claim.
    pub(crate) fn record_waiting_writer(&self) {
        if let Some(readers) = self.inner.grant.holders.readers() {
            readers.state.lock().is_wanted = true;
        }
    }

    /// Whether a writer was [noted](Self::record_waiting_writer), and no reader was admitted since.
    pub(crate) fn is_wanted_by_writer(&self) -> bool {
        let readers = self.inner.grant.holders.readers();
        readers.is_some_and(|readers| readers.state.lock().is_wanted)
    }

    /// Asks the nodes whether they still list the claim, for a reader that leaves before the others
    /// and so sends no release. `None` if it is the last one, or they have just admitted a reader.
    pub(crate) fn verify_before_leaving(&self) -> Option<Arc<Round>> {
        let Inner { grant, nodes, .. } = &*self.inner;
        let state = grant.holders.readers()?.state.lock();
        if state.guards == 1 || state.range.is_open(nodes.clock.now()) {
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
        assert!(lease.successor(options).is_none());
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
        let untaken = first.successor(options).unwrap();
        let expired = reader().await.unwrap();
        tokio::time::sleep(SECOND).await;
        let now = first.inner.nodes.clock.now();
        expired.inner.state.lock().deadline = now;

        first.renew(SECOND).await.unwrap();
        assert_eq!(alike.validity(), first.validity());
        for other in [&*shorter, &*unrenewed, &untaken] {
            assert!(other.validity() < first.validity(), "{other:?}");
        }
        assert_eq!(expired.remaining(now), None);
    }
}
