//! Tasks of this process that wait for a lock: one queue for each resource, first come, first served.
//!
//! Only the first task in a queue asks the nodes. If this process holds the lock itself, its lease is handed from task
//! to task without asking them (see [`TokenRange`](crate::protocol::fencing::TokenRange)).

mod backoff;
mod fairness;
mod first_readers;
mod pauses;
mod retry;
mod ticket;
mod tickets;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

pub(crate) use self::backoff::Refusal;
use self::fairness::Fairness;
pub(crate) use self::first_readers::FirstReaders;
use self::pauses::Pauses;
use self::retry::{Prospect, Retry};
use self::ticket::Waiter;
pub(crate) use self::tickets::{Tickets, Turn};
use crate::clock::Moment;
use crate::error::LockError;
use crate::lease::Lease;
use crate::protocol::resource::Claim;
use crate::round::nodes::Nodes;

/// The lock keys of a resource.
pub(crate) type Keys = Arc<[String]>;

/// The queues of a manager.
pub(crate) struct WaitQueue {
    nodes: Arc<Nodes>,
    fairness: Fairness,
    pauses: Pauses,
    queues: Mutex<HashMap<Keys, Queue>>,
}

/// The queue of one resource. Small, because every held lease has one.
#[derive(Default)]
struct Queue {
    /// The lease of this process, until its guard has ended.
    holder: Option<Lease>,
    /// `None` if no task waits and no release is on its way.
    waiting: Option<Box<Waiting>>,
}

/// The waiting tasks, and their shared state.
#[derive(Default)]
struct Waiting {
    waiters: VecDeque<Arc<Waiter>>,
    /// The claim that this process released last. The notices of that release are ignored.
    released: Option<Arc<Claim>>,
    /// When that release was sent, until a quorum has responded.
    releasing_since: Option<Moment>,
    /// How long this process held that claim.
    held_for: Duration,
    /// Subscriptions to releases by other processes, while a task waits for one. Locks work without them, but waiters
    /// then poll.
    subscriptions: Vec<Box<dyn Send + Sync>>,
    /// The latest notice of each node that sends any: the value of a released lock, or the start of the subscription.
    notices: BTreeMap<usize, Option<Vec<u8>>>,
    /// Why the last attempt failed.
    last_error: Option<LockError>,
    /// When the first task asks the nodes.
    retry: Retry,
}

impl WaitQueue {
    pub(crate) fn new(nodes: &Arc<Nodes>) -> Arc<Self> {
        Arc::new(Self {
            nodes: Arc::clone(nodes),
            fairness: Fairness::default(),
            pauses: Pauses::default(),
            queues: Mutex::default(),
        })
    }

    /// Notes a `lease` that was won without waiting in the queue.
    pub(crate) fn hold(&self, lease: &Lease) {
        self.with(lease.claim().keys(), |queue| {
            queue.holder = Some(lease.clone());
        });
    }

    /// Returns the newest lease of this process on `keys`, while its claim has a guard.
    pub(crate) fn holder(&self, keys: &Keys) -> Option<Lease> {
        self.queues.lock().get(keys)?.holder.clone()
    }

    /// Hands the released `lease` over to the first waiting task, with the next token, if it `was_valid`. False if that
    /// is not possible: the caller must release it on the nodes.
    pub(crate) fn hand_over(&self, lease: &Lease, was_valid: bool) -> bool {
        let now = self.nodes.clock.now();
        let waiter = self.with(lease.claim().keys(), |queue| {
            queue.holder.take_if(|holder| holder.has_claim_of(lease))?;
            let next = if was_valid {
                queue.grant_next(lease, now)
            } else {
                None
            };
            if next.is_none() {
                // Noted even if no task waits. A task that arrives before the response to the release
                // must wait for it, to learn whether other processes go first.
                let waiting = queue.waiting.get_or_insert_default();
                waiting.released = Some(Arc::clone(lease.claim()));
                waiting.releasing_since = Some(now);
                waiting.held_for = now.since(lease.claimed_at());
                waiting.retry = Retry::default();
            }
            next
        });
        if let Some(waiter) = waiter {
            waiter.wake.notify_one();
            return true;
        }
        // Readers need no pause: a waiting writer keeps new ones out with its mark.
        if !lease.claim().is_shared() && !self.nodes.publish() {
            self.pauses
                .released(lease.claim().keys(), lease.claimed_at(), now);
        }
        false
    }

    /// Notes that a quorum has answered the release of `keys`, or no longer can. `listeners` other processes wait.
    pub(crate) fn released(&self, keys: &Keys, listeners: usize) {
        let now = self.nodes.clock.now();
        let first = self.with(keys, |queue| {
            let waiting = queue.waiting.as_mut()?;
            if waiting.releasing_since.take().is_none() {
                // Readers of this process can have several claims, and `hand_over` notes only the
                // newest. An older claim has ended here, and it may have been the last.
                waiting.retry.prospect = Prospect::Free;
            }
            self.fairness
                .released(keys, listeners, waiting.held_for, now);
            waiting.first(now).cloned()
        });
        wake(first);
    }

    /// Handles a notice of node number `node`: the `value` of a lock on `keys` that was released. `None`: a release may
    /// have been missed. The lock is free once a quorum of nodes has sent the same notice.
    fn notified(&self, keys: &Keys, node: usize, value: Option<&[u8]>) {
        let now = self.nodes.clock.now();
        let first = self.with(keys, |queue| {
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
            // All releases by readers have the same value, so the next release must be counted from zero.
            for notice in waiting.notices.values_mut() {
                *notice = Some(Vec::new());
            }
            let is_release = value.is_some();
            if is_release {
                self.fairness.count_release(keys, now);
            }
            let first = waiting.first(now).cloned()?;
            let Some(turn) = self.fairness.turn_of_other(keys) else {
                waiting.retry.next_in_turn(is_release, now);
                return Some(first);
            };
            if is_release && first.has_alternatives {
                waiting.retry.other_in_turn(now);
            } else if is_release {
                waiting.retry.not_before(now.after(turn));
            }
            None
        });
        wake(first);
    }

    /// Runs `change` on the queue for `keys`, and removes the queue if it is unused afterwards.
    ///
    /// NOTE: `change` must not wake a waiter or call a node. Both can run code that locks the queues again.
    fn with<R>(&self, keys: &Keys, change: impl FnOnce(&mut Queue) -> R) -> R {
        let mut queues = self.queues.lock();
        let queue = queues.entry(Arc::clone(keys)).or_default();
        let result = change(queue);
        queue
            .waiting
            .take_if(|waiting| waiting.waiters.is_empty() && waiting.releasing_since.is_none());
        if queue.holder.is_none() && queue.waiting.is_none() {
            queues.remove(keys);
        }
        result
    }

    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        self.queues.lock().is_empty()
    }
}

impl Queue {
    /// Gives the first waiting task the successor of `lease`. `None` if that task must ask the nodes.
    fn grant_next(&mut self, lease: &Lease, now: Moment) -> Option<Arc<Waiter>> {
        let first = self.waiting.as_ref()?.first(now)?;
        let waiter = Some(first)
            .filter(|waiter| waiter.is_polled(now) && waiter.lease.lock().is_none())
            .cloned()?;
        let next = lease.successor(waiter.options)?;
        self.holder = Some(next.clone());
        *waiter.lease.lock() = Some(next);
        Some(waiter)
    }

    /// Lets the first waiting task share the holder's claim, if both are readers.
    fn share(&mut self, now: Moment) -> Option<Arc<Waiter>> {
        let holder = self
            .holder
            .as_ref()
            .filter(|holder| holder.claim().is_shared())?
            .clone();
        holder.remaining(now)?;
        self.grant_next(&holder, now)
    }
}

impl Waiting {
    /// Returns the first waiter that is ready for its turn. If none is, returns the oldest waiter,
    /// because waking it may get its future polled again.
    fn first(&self, now: Moment) -> Option<&Arc<Waiter>> {
        self.waiters
            .iter()
            .find(|waiter| waiter.is_ready(now))
            .or_else(|| self.waiters.front())
    }

    /// Whether `waiter` is a reader, and no polled writer waits before it.
    fn is_among_readers(&self, waiter: &Arc<Waiter>, now: Moment) -> bool {
        let mut before = self
            .waiters
            .iter()
            .take_while(|other| !Arc::ptr_eq(other, waiter));
        waiter.is_reader() && before.all(|other| other.is_reader() || !other.is_polled(now))
    }

    /// Removes `waiter`. Without waiters, no subscriptions are needed.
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
