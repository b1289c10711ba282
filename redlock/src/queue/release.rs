//! The end of a lease: it goes to the next task of this process, or is released on the nodes.

use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use super::pauses::{MAX_STREAK_WITH_NOTICES, MAX_STREAK_WITHOUT_NOTICES};
use super::retry::{ExpectedLockState, RetrySchedule};
use super::{Keys, WaitQueue, wake};
use crate::clock::Moment;
use crate::lease::Lease;
use crate::metrics;
use crate::node::Request;
use crate::protocol::lock_value::new_lock_value;
use crate::protocol::resource::Claim;
use crate::protocol::waiters::{Place, Rank, WaiterKind};
use crate::round::{OtherWaiters, Round};

/// How a lease ends.
#[derive(Default)]
pub(crate) struct ReleaseOptions {
    /// Whether another task may take the lease over.
    pub(crate) can_hand_over: bool,
    /// If this is not zero, the keys expire after this time instead of being deleted.
    pub(crate) keep: Duration,
    /// How long the keys can live if `hold_at_least` has prolonged them. A failed release is
    /// retried for that long, or for `max_ttl` if that is longer.
    pub(crate) prolonged: Duration,
    /// Gets a message once the release is decided, and is closed if no release is sent.
    pub(crate) decided: Option<mpsc::Sender<()>>,
}

/// What becomes of a lease that has ended.
enum Successor {
    /// A task of this process takes it over.
    Task,
    /// It is released, and the queue is kept until the response arrives, because tasks may be
    /// waiting for that.
    AwaitedRelease,
    /// It is released, and no task would wait for the response. This is the usual case.
    Release,
}

impl WaitQueue {
    /// Hands the ended `lease` over to the first waiting task with the next token. If that is not
    /// possible, sends a release to every node and returns that round. Returns immediately, and
    /// does not need a runtime.
    pub(crate) fn hand_over_or_release(
        self: &Arc<Self>,
        lease: &Lease,
        options: ReleaseOptions,
        now: Moment,
    ) -> Option<Arc<Round>> {
        let successor = self.choose_successor(lease, options.can_hand_over, now);
        if matches!(successor, Successor::Task) {
            metrics::increment_counter("redlock_handovers_total", None, 1);
            return None;
        }
        let claimed_at = lease.claimed_at();
        let claim = &match successor {
            Successor::AwaitedRelease => self.claim_that_calls_waiters(lease, now),
            _ => Arc::clone(lease.claim()),
        };
        // Readers need no pause, because a waiting writer keeps new readers out.
        if !claim.is_shared() && !self.nodes.quorum_publishes_releases() {
            self.pauses
                .record_release(claim.keys(), claimed_at, MAX_STREAK_WITHOUT_NOTICES, now);
        }
        let (queue, released) = (Arc::clone(self), Arc::clone(claim));
        let on_decided = Box::new(move |others| {
            queue.record_other_waiters(&released, claimed_at, &others);
            if matches!(successor, Successor::AwaitedRelease) {
                queue.on_awaited_release_decided(released.keys());
            }
            if let Some(decided) = options.decided {
                let _ = decided.send(());
            }
        });
        let request = |_| {
            Some(Request::Release {
                claim: Arc::clone(claim),
                notify: true,
                keep: options.keep,
                ttl: self.nodes.limits.max_ttl.max(options.prolonged),
            })
        };
        Some(
            self.nodes
                .start_round_with_callback(Some(on_decided), request),
        )
    }

    /// Removes `rank` from the nodes' lists of waiters for `keys`, so that no turn is lost on it.
    pub(super) fn give_up_place(&self, keys: &Keys, rank: Rank) {
        let place = Place::new(rank, WaiterKind::Writer, Duration::ZERO);
        // No key holds this value, so the release affects only the lists.
        let value = new_lock_value("", self.nodes.rng.lock_value_bytes());
        let claim = Arc::new(Claim::new(Arc::clone(keys), value).with_place(Some(place)));
        self.nodes.start_round(|_| {
            Some(Request::Release {
                claim: Arc::clone(&claim),
                notify: true,
                keep: Duration::ZERO,
                ttl: Duration::ZERO,
            })
        });
    }

    /// Returns the claim of `lease`. If that has ignored the lists although others may wait,
    /// returns a copy with a place, so that its release calls the first of them.
    fn claim_that_calls_waiters(&self, lease: &Lease, now: Moment) -> Arc<Claim> {
        let claim = lease.claim();
        let held_for = now.since(lease.claimed_at());
        if claim.place().is_some()
            || !self
                .contention
                .may_be_wanted_by_others(claim.keys(), held_for, now)
        {
            return Arc::clone(claim);
        }
        let place = Place::new(Rank::new(0, 0), WaiterKind::Writer, Duration::ZERO);
        Arc::new(Claim::clone(claim).with_place(Some(place)))
    }

    fn choose_successor(&self, lease: &Lease, can_hand_over: bool, now: Moment) -> Successor {
        let keys = lease.claim().keys();
        let held_for = now.since(lease.claimed_at());
        let mut successor = Successor::AwaitedRelease;
        wake(self.with_queue(keys, |queue| {
            queue
                .holder
                .take_if(|holder| holder.shares_claim_with(lease))?;
            if can_hand_over && let Some(next) = queue.hand_to_first_waiter(lease, now) {
                successor = Successor::Task;
                return Some(next);
            }
            // The response to the release says which other processes wait, and those go first.
            let is_awaited = !queue.is_unused()
                || lease.claim().is_shared()
                || self.has_lock_any.load(Ordering::Relaxed)
                || self.contention.may_be_wanted_by_others(keys, held_for, now);
            if !is_awaited {
                successor = Successor::Release;
                return None;
            }
            if let Some(subscription) = &mut queue.subscription {
                subscription.record_own_release(lease.claim());
            }
            let waiting = queue.waiting.get_or_insert_default();
            waiting.releasing_since = Some(now);
            waiting.held_for = held_for;
            waiting.retry = RetrySchedule::default();
            None
        }));
        successor
    }

    /// Records the `others` that the release of `claim` has found.
    fn record_other_waiters(&self, claim: &Claim, claimed_at: Moment, others: &OtherWaiters) {
        let now = self.nodes.clock.now();
        self.contention
            .record_own_release(claim.keys(), others, now);
        let may_wait_unlisted = others.listeners > 0 && others.listed.is_empty();
        if may_wait_unlisted && claim.place().is_some() && !claim.is_shared() {
            self.pauses
                .record_release(claim.keys(), claimed_at, MAX_STREAK_WITH_NOTICES, now);
        }
    }

    /// Lets the first task go on, now that a quorum has responded to the release of `keys`, or can
    /// no longer do so.
    fn on_awaited_release_decided(&self, keys: &Keys) {
        let now = self.nodes.clock.now();
        wake(self.with_queue(keys, |queue| {
            let waiting = queue.waiting.as_mut()?;
            if waiting.releasing_since.take().is_none() {
                // No release was recorded as in flight. Readers of this process can hold the lock
                // under several claims, and only the release of the newest is recorded. So an older
                // claim was released, which may have freed the lock. Let the first waiter ask at
                // once.
                waiting.retry.expected = ExpectedLockState::Free;
            }
            waiting.first_ready_or_oldest_waiter(now).cloned()
        }));
    }
}
