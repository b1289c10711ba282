//! A place in a queue, and its turn.

mod any;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

pub(crate) use self::any::Tickets;
use super::backoff::Notices;
use super::{Keys, Queue, WaitQueue, wake};
use crate::clock::Moment;
use crate::error::LockError;
use crate::lease::Lease;
use crate::protocol::limits::{Access, LockOptions};
use crate::protocol::resource::owner_of;

/// How often a waiting task checks its turn. This shows the tasks behind it that its future is polled.
const RECHECK: Duration = Duration::from_millis(250);
/// How late a task may check its turn and still count as polled.
const LATE: Duration = Duration::from_millis(250);
/// How long an attempt may take besides its two rounds: the wait for its permit.
const ATTEMPT: Duration = Duration::from_secs(1);

/// What a waiting task does next.
pub(crate) enum Turn {
    /// Take this lease, which was handed over.
    Take(Lease),
    /// Ask the nodes.
    Ask {
        /// Whether more tasks of this process wait.
        has_followers: bool,
        /// Whether other processes want the lock.
        is_contended: bool,
    },
}

/// What a task finds when it checks the queue.
enum Look {
    Turn(Turn),
    /// Check again after this time.
    Wait(Duration),
}

/// Whether a task will check the queue again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Chance {
    /// Its wait is over, and it has not asked the nodes yet.
    Only,
    OneOfMany,
}

/// One waiting task.
pub(super) struct Waiter {
    pub(super) options: LockOptions,
    /// Wakes the task to take a lease, or to check its turn.
    pub(super) wake: Notify,
    /// The lease that was handed over.
    pub(super) lease: Mutex<Option<Lease>>,
    /// When the task checks its turn again, if its future is polled. A future that is kept but not polled must not
    /// block other waiters.
    back_by: Mutex<Moment>,
    /// Whether the task waits in several queues, for any one of their names.
    has_alternatives: bool,
    /// Whether it asks the nodes for one of these names, and leaves the others to the tasks behind it.
    is_passable: AtomicBool,
}

impl Waiter {
    fn new(options: LockOptions, now: Moment) -> Self {
        Self {
            options,
            wake: Notify::new(),
            lease: Mutex::default(),
            back_by: Mutex::new(now),
            has_alternatives: false,
            is_passable: AtomicBool::new(false),
        }
    }

    /// Whether the task can use a turn: its future is polled, and it is not about to get another name.
    pub(super) fn is_ready(&self, now: Moment) -> bool {
        let is_busy = || self.is_passable.load(Ordering::Relaxed) || self.lease.lock().is_some();
        self.is_polled(now) && !(self.has_alternatives && is_busy())
    }

    pub(super) fn is_reader(&self) -> bool {
        self.options.access == Access::Shared
    }

    /// Whether the task's future seems to be polled: its next check is not overdue.
    pub(super) fn is_polled(&self, now: Moment) -> bool {
        now < self.back_by.lock().after(LATE)
    }
}

/// A place in a queue. Its owner must call [`leave`](Self::leave) at the end.
pub(crate) struct Ticket<'a> {
    queue: &'a Arc<WaitQueue>,
    keys: &'a Keys,
    waiter: Arc<Waiter>,
    /// When the wait ends, if it does.
    until: Option<Moment>,
}

impl<'a> Ticket<'a> {
    /// Joins the end of the queue for `keys`.
    pub(crate) fn new(
        queue: &'a Arc<WaitQueue>,
        keys: &'a Keys,
        options: LockOptions,
        until: Option<Moment>,
    ) -> Self {
        let waiter = Waiter::new(options, queue.nodes.clock.now());
        Self::join(queue, keys, Arc::new(waiter), until)
    }

    fn join(
        queue: &'a Arc<WaitQueue>,
        keys: &'a Keys,
        waiter: Arc<Waiter>,
        until: Option<Moment>,
    ) -> Self {
        queue.with(keys, |queue| {
            queue
                .waiting
                .get_or_insert_default()
                .waiters
                .push_back(Arc::clone(&waiter));
        });
        Self {
            queue,
            keys,
            waiter,
            until,
        }
    }

    /// Waits for this task's turn. `None` if the wait ends before. The first turn comes even if no time is left.
    ///
    /// Cancel-safe: a lease that was handed over stays with the ticket.
    pub(crate) async fn turn(&self, is_first: bool) -> Option<Turn> {
        loop {
            let is_over = self.left().is_some_and(|left| left.is_zero());
            let chance = if is_first && is_over {
                Chance::Only
            } else {
                Chance::OneOfMany
            };
            match self.look(chance) {
                Look::Turn(Turn::Ask { .. }) if is_over && !is_first => return None,
                Look::Turn(turn) => return Some(turn),
                Look::Wait(_) if is_over => return None,
                Look::Wait(pause) => self.pause(pause).await,
            }
        }
    }

    /// Waits until this task is woken, at most `pause`.
    pub(crate) async fn pause(&self, pause: Duration) {
        let pause = self.left().map_or(pause, |left| left.min(pause));
        *self.waiter.back_by.lock() = self.now().after(pause);
        let _ = tokio::time::timeout(pause, self.waiter.wake.notified()).await;
    }

    /// The time left of the wait, if it has an end.
    pub(crate) fn left(&self) -> Option<Duration> {
        self.until.map(|until| until.since(self.now()))
    }

    fn look(&self, chance: Chance) -> Look {
        let now = self.now();
        if self.waiter.is_reader() {
            wake(self.queue.with(self.keys, |queue| queue.share(now)));
        }
        if let Some(lease) = self.waiter.lease.lock().take() {
            return Look::Turn(Turn::Take(lease));
        }
        self.allow_for_attempt(now);
        let is_contended = self.queue.fairness.is_contended(self.keys, now);
        let look = self.queue.with(self.keys, |queue| {
            self.look_in(queue, chance, is_contended, now)
        });
        if matches!(look, Look::Turn(_))
            && chance == Chance::OneOfMany
            && let Some(pause) = self.give_way(now)
        {
            return Look::Wait(pause);
        }
        look
    }

    /// Lets the task count as polled for as long as an attempt can take.
    fn allow_for_attempt(&self, now: Moment) {
        let rounds = self.queue.nodes.limits.node_timeout.saturating_mul(2);
        *self.waiter.back_by.lock() = now.after(rounds.saturating_add(ATTEMPT));
    }

    /// Returns whether the other tasks of this process let this one ask the nodes.
    fn look_in(&self, queue: &mut Queue, chance: Chance, is_contended: bool, now: Moment) -> Look {
        let waiting = queue.waiting.get_or_insert_default();
        let is_behind = waiting
            .first(now)
            .is_some_and(|first| !Arc::ptr_eq(first, &self.waiter));
        // Readers do not exclude each other. One that cannot wait for the first one asks by itself.
        let may_pass = chance == Chance::Only && waiting.is_among_readers(&self.waiter, now);
        if is_behind && !may_pass {
            return Look::Wait(RECHECK);
        }
        // A writer asks while this process has readers, so that those of other processes wait for it too.
        let writer = queue
            .holder
            .as_ref()
            .filter(|lease| !lease.claim().is_shared());
        if let Some(left) = writer.and_then(|lease| lease.remaining(now)) {
            return Look::Wait(left.min(RECHECK));
        }
        // Wait for the nodes to report other waiters. After a short lease without contention this is not worth a round trip.
        let may_be_wanted = is_contended || waiting.was_held_long;
        let since = waiting
            .releasing_since
            .filter(|_| may_be_wanted && chance == Chance::OneOfMany);
        let node_timeout = self.queue.nodes.limits.node_timeout;
        match since.and_then(|since| node_timeout.checked_sub(now.since(since))) {
            Some(left) => Look::Wait(left.max(Duration::from_millis(1))),
            None => Look::Turn(Turn::Ask {
                has_followers: waiting.waiters.len() > 1,
                is_contended,
            }),
        }
    }

    /// Returns how long other processes go first, if they do.
    fn give_way(&self, now: Moment) -> Option<Duration> {
        let Some(most) = self.queue.fairness.take_yield(self.keys, now) else {
            return self.queue.pauses.remaining(self.keys, now);
        };
        // This process counts their releases.
        self.subscribe();
        Some(self.queue.nodes.rng.between(most / 2, most))
    }

    pub(crate) fn failed(&self, error: &LockError) {
        if matches!(error, LockError::Contended { .. }) {
            self.queue.fairness.met(self.keys, self.now());
        }
        self.queue.with(self.keys, |queue| {
            queue.waiting.get_or_insert_default().last_error = Some(error.clone());
        });
    }

    pub(crate) fn won(&self, lease: &Lease) {
        self.queue.fairness.won(self.keys);
        let now = self.now();
        let next = self.queue.with(self.keys, |queue| {
            queue.holder = Some(lease.clone());
            let waiting = queue.waiting.get_or_insert_default();
            waiting.remove(&self.waiter);
            waiting.last_error = None;
            // A task that cannot share the lease of a reader asks the nodes now.
            let next = waiting
                .first(now)
                .filter(|_| lease.claim().is_shared())
                .cloned();
            queue.share(now).or(next)
        });
        wake(next);
    }

    /// Subscribes to releases by other processes, for as long as a task waits in this queue.
    pub(crate) fn subscribe(&self) {
        let is_new = self.queue.with(self.keys, |queue| {
            let waiting = queue.waiting.get_or_insert_default();
            let is_new = waiting.subscriptions.is_empty();
            if is_new {
                waiting.notices.clear();
            }
            is_new
        });
        if is_new {
            // Not under the lock, because nodes may send a notice at once.
            let subscriptions = self.queue.nodes.subscribe(self.keys, |node| {
                let (queue, keys) = (Arc::downgrade(self.queue), Arc::clone(self.keys));
                Arc::new(move |value: Option<&[u8]>| {
                    queue
                        .upgrade()
                        .inspect(|queue| queue.notified(&keys, node, value));
                })
            });
            self.queue.with(self.keys, |queue| {
                queue.waiting.get_or_insert_default().subscriptions = subscriptions;
            });
        }
    }

    /// Returns whether the nodes tell this queue of releases.
    pub(crate) fn notices(&self) -> Notices {
        if !self.queue.nodes.publish() {
            Notices::Missing
        } else if self.is_subscribed() {
            Notices::Subscribed
        } else {
            Notices::Expected
        }
    }

    /// Whether a quorum of nodes sends release notices.
    fn is_subscribed(&self) -> bool {
        let quorum = self.queue.nodes.quorum();
        self.queue.with(self.keys, |queue| {
            let waiting = queue.waiting.as_ref();
            waiting.is_some_and(|waiting| {
                !waiting.subscriptions.is_empty() && waiting.notices.len() >= quorum
            })
        })
    }

    /// Returns the error of a task that never had a turn. This process holds the lock called `name`, or the last attempt
    /// of another task failed, or other tasks came first.
    pub(crate) fn blocked(&self, name: &str) -> LockError {
        let now = self.now();
        self.queue.with(self.keys, |queue| {
            let held = queue
                .holder
                .as_ref()
                .and_then(|lease| Some((lease, lease.remaining(now)?)));
            let last_error = queue
                .waiting
                .as_ref()
                .and_then(|waiting| waiting.last_error.clone());
            let (holder, retry_after) = match (held, last_error) {
                (None, Some(error)) => return error,
                (None, None) => (None, self.queue.nodes.limits.max_ttl),
                (Some((lease, left)), _) => {
                    (Some(owner_of(lease.claim().value().as_bytes())), left)
                }
            };
            LockError::Contended {
                resource: name.to_owned(),
                retry_after,
                holder,
                never_expires: false,
            }
        })
    }

    /// Leaves the queue. Returns a lease that was handed over in the same moment, which must be ended.
    #[must_use = "a lease that was handed over must be ended"]
    pub(crate) fn leave(&self) -> Option<Lease> {
        let now = self.now();
        let next = self.queue.with(self.keys, |queue| {
            let waiting = queue.waiting.as_mut()?;
            let is_own = |waiter: &Arc<Waiter>| Arc::ptr_eq(waiter, &self.waiter);
            let mut waiters = waiting.waiters.iter();
            let first = waiters.find(|waiter| is_own(waiter) || waiter.is_ready(now));
            let was_first = first.is_some_and(is_own);
            waiting.remove(&self.waiter);
            waiting.first(now).filter(|_| was_first).cloned()
        });
        wake(next);
        self.waiter.lease.lock().take()
    }

    fn now(&self) -> Moment {
        self.queue.nodes.clock.now()
    }
}
