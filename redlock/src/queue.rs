//! Tasks of this process that wait for a lock: one queue for each resource, first come, first
//! served.
//!
//! Only the first task in a queue asks the nodes. If this process holds the lock itself, its lease
//! is handed from task to task without asking them (see
//! [`TokenRange`](crate::protocol::fencing::TokenRange)). If other processes want the lock too, the
//! queue takes one place in the nodes' [lists of waiters](crate::protocol::waiters).

mod backoff;
mod contention;
mod fast_path;
mod first_readers;
mod kept_turns;
mod notices;
mod pauses;
mod release;
mod retry;
mod ticket;
mod tickets;

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

pub(crate) use self::backoff::RetryHints;
use self::contention::Contention;
pub(crate) use self::first_readers::FirstReaders;
use self::kept_turns::KeptTurns;
use self::notices::Subscription;
use self::pauses::FairnessPauses;
pub(crate) use self::release::ReleaseOptions;
use self::retry::RetrySchedule;
use self::ticket::Waiter;
pub(crate) use self::tickets::{Asking, Tickets, Turn};
use crate::clock::Moment;
use crate::error::LockError;
use crate::lease::Lease;
use crate::mutex::Mutex;
use crate::protocol::waiters::Rank;
use crate::round::nodes::Nodes;

/// How long an attempt waits for a permit before it runs without one. The wait is limited because a
/// future that holds a permit may never be polled again.
pub(crate) const ATTEMPT_PERMIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The lock keys of a resource.
pub(crate) type Keys = Arc<[String]>;

/// The queues of a manager.
pub(crate) struct WaitQueue {
    nodes: Arc<Nodes>,
    contention: Contention,
    kept_turns: KeptTurns,
    pauses: FairnessPauses,
    queues: Mutex<HashMap<Keys, ResourceQueue>>,
    /// Whether `lock_any` has ever been used. Its tasks wait for any release that is in flight, so
    /// from then on every release is awaited.
    has_lock_any: AtomicBool,
    /// Whether waiting requests line up even without any sign of contention.
    always_lines_up: AtomicBool,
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
    subscription: Option<Box<Subscription>>,
}

/// The waiting tasks, and their shared state.
#[derive(Default)]
struct WaitState {
    waiters: VecDeque<Arc<Waiter>>,
    /// The queue's rank in the nodes' lists, once an attempt has used one. It passes from task to
    /// task until one of them gets the lock.
    rank: Option<Rank>,
    /// When this process sent its latest release. Cleared once a quorum has responded.
    releasing_since: Option<Moment>,
    /// How long this process held the lock before that release.
    held_for: Duration,
    /// Why the last attempt failed.
    last_error: Option<LockError>,
    /// When the first task in the queue should next ask the nodes.
    retry: RetrySchedule,
}

impl WaitQueue {
    pub(crate) fn new(nodes: &Arc<Nodes>) -> Arc<Self> {
        Arc::new(Self {
            nodes: Arc::clone(nodes),
            contention: Contention::default(),
            kept_turns: KeptTurns::default(),
            pauses: FairnessPauses::default(),
            queues: Mutex::default(),
            has_lock_any: AtomicBool::new(false),
            always_lines_up: AtomicBool::new(false),
        })
    }

    pub(crate) fn always_line_up(&self) {
        self.always_lines_up.store(true, Ordering::Relaxed);
    }

    /// Whether a request for `keys` has to respect the lists of waiters from its first attempt on.
    fn expects_rivals(&self, keys: &Keys, now: Moment) -> bool {
        self.always_lines_up.load(Ordering::Relaxed) || self.contention.is_contended(keys, now)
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

    fn has_waiting_tasks(&self, keys: &Keys) -> bool {
        let queues = self.queues.lock();
        let waiting = queues.get(keys).and_then(|queue| queue.waiting.as_ref());
        waiting.is_some_and(|waiting| !waiting.waiters.is_empty())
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
        self.holder.is_none()
            && self.fast_path_until.is_none()
            && self.waiting.is_none()
            && self.subscription.is_none()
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

    fn remove(&mut self, waiter: &Arc<Waiter>) {
        self.waiters.retain(|other| !Arc::ptr_eq(other, waiter));
    }
}

fn wake(waiter: Option<Arc<Waiter>>) {
    if let Some(waiter) = waiter {
        waiter.wake.notify_one();
    }
}
