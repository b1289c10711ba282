//! Tasks of this process that wait for a lock: one queue for each resource, first come, first
//! served.
//!
//! Only the first task in a queue asks the nodes. If this process holds the lock itself, its lease
//! is handed from task to task without asking them (see
//! [`TokenRange`](crate::protocol::fencing::TokenRange)).

mod backoff;
mod fairness;
mod fairness_without_notices;
mod fast_path;
mod first_readers;
mod retry;
mod ticket;
mod tickets;

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

pub(crate) use self::backoff::RetryHints;
use self::fairness::Fairness;
use self::fairness_without_notices::FairnessPauses;
pub(crate) use self::first_readers::FirstReaders;
use self::retry::{ExpectedLockState, RetrySchedule};
use self::ticket::Waiter;
pub(crate) use self::tickets::{Tickets, Turn};
use crate::clock::Moment;
use crate::error::LockError;
use crate::lease::Lease;
use crate::protocol::resource::Claim;
use crate::round::nodes::Nodes;

/// How long an attempt waits for a permit before it runs without one. The wait is limited because a
/// future that holds a permit may never be polled again.
pub(crate) const ATTEMPT_PERMIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The lock keys of a resource.
pub(crate) type Keys = Arc<[String]>;

/// The queues of a manager.
pub(crate) struct WaitQueue {
    nodes: Arc<Nodes>,
    fairness: Fairness,
    pauses: FairnessPauses,
    queues: Mutex<HashMap<Keys, ResourceQueue>>,
    /// Whether `lock_any` has ever been used. Its tasks wait for any release that is in flight, so
    /// from then on every release is awaited.
    has_lock_any: AtomicBool,
}

/// Whether the queue waits for the response to a release that is being sent to the nodes.
#[derive(Clone, Copy)]
pub(crate) enum ReleaseTracking {
    /// The queue is kept until the response arrives, because tasks may be waiting for it.
    Awaited,
    /// No task would wait for the response, so the queue has been removed. This is the usual case.
    Unawaited { held_for: Duration },
}

/// The queue for one resource. It is kept small, because every held lease has one.
#[derive(Default)]
struct ResourceQueue {
    /// The lease that this process holds, until its guard is released.
    holder: Option<Lease>,
    /// The deadline of the [fast-path attempt](fast_path), while one is in progress.
    fast_path_until: Option<Moment>,
    /// `None` if no task is waiting and no release is in flight.
    waiting: Option<Box<WaitState>>,
}

/// The waiting tasks, and their shared state.
#[derive(Default)]
struct WaitState {
    waiters: VecDeque<Arc<Waiter>>,
    /// The claim that this process released last. The notices of that release are ignored.
    released: Option<Arc<Claim>>,
    /// When that release was sent. Cleared once a quorum has responded.
    releasing_since: Option<Moment>,
    /// How long this process held that claim.
    held_for: Duration,
    /// The subscriptions to other processes' releases, kept while a task is waiting for one. Locks
    /// still work without them, but the waiting tasks then have to poll.
    subscriptions: Vec<Box<dyn Send + Sync>>,
    /// The latest notice from each node that sends notices: either the value of a released lock,
    /// or `None` for the start of the subscription.
    notices: BTreeMap<usize, Option<Vec<u8>>>,
    /// Why the last attempt failed.
    last_error: Option<LockError>,
    /// When the first task in the queue should next ask the nodes.
    retry: RetrySchedule,
}

impl WaitQueue {
    pub(crate) fn new(nodes: &Arc<Nodes>) -> Arc<Self> {
        Arc::new(Self {
            nodes: Arc::clone(nodes),
            fairness: Fairness::default(),
            pauses: FairnessPauses::default(),
            queues: Mutex::default(),
            has_lock_any: AtomicBool::new(false),
        })
    }

    /// Records a `lease` that was won without waiting in the queue.
    pub(crate) fn record_holder(&self, lease: &Lease) {
        self.with_queue(lease.claim().keys(), |queue| {
            queue.holder = Some(lease.clone());
        });
    }

    /// Returns this process's newest lease on `keys`, as long as some guard still holds its claim.
    pub(crate) fn local_holder(&self, keys: &Keys) -> Option<Lease> {
        self.queues.lock().get(keys)?.holder.clone()
    }

    /// Hands the released `lease` over to the first waiting task with the next token, provided that
    /// it `was_valid`, and returns `None`. If no hand-over is possible, the caller must release the
    /// lease on the nodes, and pass the returned value to
    /// [`on_release_decided`](Self::on_release_decided).
    pub(crate) fn hand_over_or_track_release(
        &self,
        lease: &Lease,
        was_valid: bool,
        now: Moment,
    ) -> Option<ReleaseTracking> {
        let keys = lease.claim().keys();
        let held_for = now.since(lease.claimed_at());
        let mut is_awaited = true;
        let waiter = self.with_queue(keys, |queue| {
            queue
                .holder
                .take_if(|holder| holder.shares_claim_with(lease))?;
            if was_valid && let Some(next) = queue.hand_to_first_waiter(lease, now) {
                return Some(next);
            }
            // No local task takes the lease over, so it will be released on the nodes. Their
            // response says how many other processes wait, and those go first. Keep the queue until
            // that response arrives, if a task of this process may want the lock meanwhile.
            is_awaited = !queue.is_unused()
                || lease.claim().is_shared()
                || self.has_lock_any.load(Ordering::Relaxed)
                || self.fairness.may_be_wanted_by_others(keys, held_for, now);
            if is_awaited {
                let waiting = queue.waiting.get_or_insert_default();
                waiting.released = Some(Arc::clone(lease.claim()));
                waiting.releasing_since = Some(now);
                waiting.held_for = held_for;
                waiting.retry = RetrySchedule::default();
            }
            None
        });
        if let Some(waiter) = waiter {
            waiter.wake.notify_one();
            return None;
        }
        // If the nodes publish no release notices, other processes can only poll for the lock.
        // Record a writer's release, so that this process pauses and gives them a turn. Readers
        // need no pause, because a waiting writer keeps new readers out.
        if !lease.claim().is_shared() && !self.nodes.quorum_publishes_releases() {
            self.pauses.record_release(keys, lease.claimed_at(), now);
        }
        Some(if is_awaited {
            ReleaseTracking::Awaited
        } else {
            ReleaseTracking::Unawaited { held_for }
        })
    }

    /// Called when a quorum has responded to the `release` of `keys`, or can no longer do so.
    /// `listeners` is the number of other processes that are waiting.
    pub(crate) fn on_release_decided(
        &self,
        keys: &Keys,
        release: ReleaseTracking,
        listeners: usize,
    ) {
        let now = self.nodes.clock.now();
        if let ReleaseTracking::Unawaited { held_for } = release {
            return self
                .fairness
                .record_own_release(keys, listeners, held_for, now);
        }
        let first = self.with_queue(keys, |queue| {
            let waiting = queue.waiting.as_mut()?;
            if waiting.releasing_since.take().is_none() {
                // No release was recorded as in flight. Readers of this process can hold the lock
                // under several claims, and `hand_over_or_track_release` records only the release
                // of the newest. So an older claim was released, which may have
                // freed the lock. Let the first waiter ask at once.
                waiting.retry.expected = ExpectedLockState::Free;
            }
            self.fairness
                .record_own_release(keys, listeners, waiting.held_for, now);
            waiting.first_ready_or_oldest_waiter(now).cloned()
        });
        wake(first);
    }

    /// Handles a notice from the node at index `node`. `value` is the value of the released lock on
    /// `keys`, or `None` if a release may have been missed. The lock counts as free once a quorum
    /// of nodes has sent the same notice.
    fn on_release_notice(&self, keys: &Keys, node: usize, value: Option<&[u8]>) {
        let now = self.nodes.clock.now();
        let first = self.with_queue(keys, |queue| {
            let waiting = queue.waiting.as_mut()?;
            waiting.notices.insert(node, value.map(<[u8]>::to_vec));
            let same = waiting
                .notices
                .values()
                .filter(|other| other.as_deref() == value)
                .count();
            let is_own = waiting
                .released
                .as_ref()
                .is_some_and(|own| Some(own.value().as_bytes()) == value);
            if same != self.nodes.quorum() || is_own {
                return None;
            }
            // Reset the recorded notices. All releases by readers have the same value, so the
            // notices of the next release must be counted from zero.
            for notice in waiting.notices.values_mut() {
                *notice = Some(Vec::new());
            }
            let is_release = value.is_some();
            if is_release {
                self.fairness.record_other_release(keys, now);
                waiting.retry.backoff.forget_ties();
            }
            let first = waiting.first_ready_or_oldest_waiter(now).cloned()?;
            let Some(turn) = self.fairness.other_turn_length(keys) else {
                waiting.retry.make_due_for_own_turn(is_release, now);
                return Some(first);
            };
            if is_release && first.has_alternatives {
                waiting.retry.schedule_lock_any_poll(now);
            } else if is_release {
                waiting.retry.postpone_until(now.after(turn));
            }
            None
        });
        wake(first);
    }

    /// Returns the latest time at which an attempt that starts `now` can end. Until then, its task
    /// is assumed to be polled.
    fn attempt_deadline(&self, now: Moment) -> Moment {
        let rounds = self.nodes.limits.node_timeout.saturating_mul(2);
        now.after(rounds.saturating_add(ATTEMPT_PERMIT_TIMEOUT))
    }

    /// Runs `change` on the queue for `keys`, and removes the queue if it is unused afterwards.
    ///
    /// NOTE: `change` must not wake a waiter or call a node. Both can run code that locks the
    /// queues again.
    fn with_queue<R>(&self, keys: &Keys, change: impl FnOnce(&mut ResourceQueue) -> R) -> R {
        let mut queues = self.queues.lock();
        let mut entry = match queues.entry(Arc::clone(keys)) {
            Entry::Occupied(entry) => entry,
            Entry::Vacant(entry) => entry.insert_entry(ResourceQueue::default()),
        };
        let queue = entry.get_mut();
        let result = change(queue);
        queue
            .waiting
            .take_if(|waiting| waiting.waiters.is_empty() && waiting.releasing_since.is_none());
        if queue.is_unused() {
            entry.remove();
        }
        result
    }

    #[cfg(test)]
    pub(crate) fn tracks_no_locks(&self) -> bool {
        self.queues.lock().is_empty()
    }
}

impl ResourceQueue {
    fn is_unused(&self) -> bool {
        self.holder.is_none() && self.fast_path_until.is_none() && self.waiting.is_none()
    }

    /// Gives the successor of `lease` to the first waiting task, and returns that task. Returns
    /// `None` if the task has to ask the nodes instead.
    fn hand_to_first_waiter(&mut self, lease: &Lease, now: Moment) -> Option<Arc<Waiter>> {
        let first = self.waiting.as_ref()?.first_ready_or_oldest_waiter(now)?;
        let waiter = Some(first)
            .filter(|waiter| waiter.is_future_still_polled(now) && waiter.lease.lock().is_none())
            .cloned()?;
        let next = lease.lease_for_next_task(waiter.options)?;
        self.holder = Some(next.clone());
        *waiter.lease.lock() = Some(next);
        Some(waiter)
    }

    /// Lets the first waiting task share the holder's claim, if both are readers.
    fn share_with_first_reader(&mut self, now: Moment) -> Option<Arc<Waiter>> {
        let holder = self
            .holder
            .as_ref()
            .filter(|holder| holder.claim().is_shared())?
            .clone();
        holder.remaining_validity(now)?;
        self.hand_to_first_waiter(&holder, now)
    }
}

impl WaitState {
    /// Returns the first waiter that is ready for its turn. If none is, returns the oldest waiter,
    /// because waking it may get its future polled again.
    fn first_ready_or_oldest_waiter(&self, now: Moment) -> Option<&Arc<Waiter>> {
        self.waiters
            .iter()
            .find(|waiter| waiter.can_use_turn(now))
            .or_else(|| self.waiters.front())
    }

    /// Whether `waiter` is a reader with no writer ahead of it, ignoring writers whose futures are
    /// no longer polled.
    fn has_only_readers_ahead(&self, waiter: &Arc<Waiter>, now: Moment) -> bool {
        let mut before = self
            .waiters
            .iter()
            .take_while(|other| !Arc::ptr_eq(other, waiter));
        waiter.is_reader()
            && before.all(|other| other.is_reader() || !other.is_future_still_polled(now))
    }

    /// Removes `waiter`, and drops the subscriptions if no waiters are left.
    fn remove(&mut self, waiter: &Arc<Waiter>) {
        self.waiters.retain(|other| !Arc::ptr_eq(other, waiter));
        if self.waiters.is_empty() {
            self.subscriptions.clear();
        }
    }
}

fn wake(waiter: Option<Arc<Waiter>>) {
    if let Some(waiter) = waiter {
        waiter.wake.notify_one();
    }
}
