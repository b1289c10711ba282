//! The place of a task in the queue of one resource.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::backoff::{NoticeStatus, RetryHints};
use super::fairness::YieldTimes;
use super::retry::{ExpectedLockState, RetrySchedule};
use super::{Keys, ResourceQueue, WaitQueue, wake};
use crate::clock::Moment;
use crate::error::LockError;
use crate::lease::Lease;
use crate::protocol::limits::{Access, LockOptions};
use crate::protocol::lock_value::owner_of;

/// How often a waiting task checks whether it is its turn. These checks also show the tasks behind
/// it that its future is still being polled.
pub(super) const TURN_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How late a task's check may be before the task is assumed to be no longer polled.
pub(super) const TURN_CHECK_GRACE_PERIOD: Duration = Duration::from_millis(250);

/// Whether a task may ask the nodes for a resource.
pub(super) enum AskDecision {
    Ask {
        /// When the attempt became due. `None` if the resource seems free.
        due_at: Option<Moment>,
        /// Whether more tasks of this process wait.
        has_followers: bool,
    },
    /// Check again after this time.
    Wait(Duration),
}

/// How many more attempts a waiting task can make.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AttemptsLeft {
    /// The task's wait is over, but it has not asked the nodes yet. It gets one attempt.
    One,
    Many,
}

/// One waiting task.
pub(super) struct Waiter {
    pub(super) options: LockOptions,
    /// Wakes the task to take a lease, or to check its turn.
    pub(super) wake: Notify,
    /// The lease that was handed over.
    pub(super) lease: Mutex<Option<Lease>>,
    /// When the task will next check its turn, provided that its future is polled. This is tracked
    /// so that a future that is kept but never polled cannot block other waiters.
    pub(super) next_check_by: Mutex<Moment>,
    /// Whether the task waits in several queues, for any one of their names.
    pub(super) has_alternatives: bool,
    /// Whether later tasks may overtake this one. For example, they may take `gpu:1` while this
    /// task is asking the nodes for `gpu:0`.
    pub(super) can_be_overtaken: AtomicBool,
}

impl Waiter {
    pub(super) fn new(options: LockOptions, names: usize, now: Moment) -> Self {
        Self {
            options,
            wake: Notify::new(),
            lease: Mutex::default(),
            next_check_by: Mutex::new(now),
            has_alternatives: names > 1,
            can_be_overtaken: AtomicBool::new(false),
        }
    }

    /// Whether the task can use a turn: its future is polled, and it is not about to get another
    /// name.
    pub(super) fn can_use_turn(&self, now: Moment) -> bool {
        let is_busy =
            || self.can_be_overtaken.load(Ordering::Relaxed) || self.lease.lock().is_some();
        self.is_future_still_polled(now) && !(self.has_alternatives && is_busy())
    }

    pub(super) fn is_reader(&self) -> bool {
        self.options.access == Access::Shared
    }

    /// Whether the task's future seems to be polled: its next check is not overdue.
    pub(super) fn is_future_still_polled(&self, now: Moment) -> bool {
        now < self.next_check_by.lock().after(TURN_CHECK_GRACE_PERIOD)
    }
}

/// A task's place in one queue. The owner must call [`leave`](Self::leave) when it stops waiting.
pub(super) struct Ticket<'a> {
    queue: &'a Arc<WaitQueue>,
    pub(super) keys: &'a Keys,
    waiter: Arc<Waiter>,
}

impl<'a> Ticket<'a> {
    /// Joins the end of the queue for `keys`.
    pub(super) fn new(queue: &'a Arc<WaitQueue>, keys: &'a Keys, waiter: Arc<Waiter>) -> Self {
        queue.with_queue(keys, |queue| {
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
        }
    }

    /// Moves this task to the front of the queue, and records that its attempt will end by
    /// `deadline`.
    pub(super) fn move_to_front(&self, deadline: Moment) {
        self.queue.with_queue(self.keys, |queue| {
            let waiting = queue.waiting.get_or_insert_default();
            waiting.remove(&self.waiter);
            waiting.waiters.push_front(Arc::clone(&self.waiter));
            waiting.retry.expected = ExpectedLockState::Asked(deadline);
        });
    }

    /// Tries to share this process's lease with the first waiting task. The task and the holder
    /// must both be readers.
    pub(super) fn share_with_first_reader(&self, now: Moment) {
        wake(
            self.queue
                .with_queue(self.keys, |queue| queue.share_with_first_reader(now)),
        );
    }

    /// Whether another process has recently wanted the resource.
    pub(super) fn is_contended(&self, now: Moment) -> bool {
        self.queue.fairness.is_contended(self.keys, now)
    }

    /// Returns whether this task may ask the nodes. It must be first in the queue, and the pause
    /// after the last attempt must be over.
    pub(super) fn decide_whether_to_ask(
        &self,
        attempts_left: AttemptsLeft,
        now: Moment,
    ) -> AskDecision {
        self.queue.with_queue(self.keys, |queue| {
            if let Some(pause) = self.delay_for_local_tasks(queue, attempts_left, now) {
                return AskDecision::Wait(pause);
            }
            let waiting = queue.waiting.get_or_insert_default();
            match waiting.retry.next_attempt_not_before() {
                Some(at) if at > now && attempts_left == AttemptsLeft::Many => {
                    AskDecision::Wait(at.since(now))
                }
                due_at => AskDecision::Ask {
                    due_at,
                    has_followers: waiting.waiters.len() > 1,
                },
            }
        })
    }

    /// If other tasks in this process prevent this one from asking the nodes, returns how long to
    /// wait before checking again.
    fn delay_for_local_tasks(
        &self,
        queue: &mut ResourceQueue,
        attempts_left: AttemptsLeft,
        now: Moment,
    ) -> Option<Duration> {
        let waiting = queue.waiting.get_or_insert_default();
        if queue.fast_path_until.is_some_and(|until| now < until) {
            return Some(TURN_CHECK_INTERVAL);
        }
        let is_behind = waiting
            .first_ready_or_oldest_waiter(now)
            .is_some_and(|first| !Arc::ptr_eq(first, &self.waiter));
        // A task whose time limit has passed before its first attempt still gets that one attempt.
        // If it is a reader, let it pass the readers ahead of it, because readers do not exclude
        // each other.
        let may_pass =
            attempts_left == AttemptsLeft::One && waiting.has_only_readers_ahead(&self.waiter, now);
        if is_behind && !may_pass {
            return Some(TURN_CHECK_INTERVAL);
        }
        // Wait if a writer of this process holds the lock, but not if readers hold it. A writer
        // must then still ask the nodes, because its failed attempt sets a key that keeps new
        // readers of all processes out.
        let writer = queue
            .holder
            .as_ref()
            .filter(|lease| !lease.claim().is_shared());
        if let Some(left) = writer.and_then(|lease| lease.remaining_validity(now)) {
            return Some(left.min(TURN_CHECK_INTERVAL));
        }
        // Wait for the response to this process's last release, which says whether other processes
        // go first. That costs a round trip, so skip it if the lock was uncontended a moment ago. A
        // task of `lock_any` always waits, because it can try another name meanwhile.
        let since = waiting.releasing_since?;
        let fairness = &self.queue.fairness;
        let may_be_wanted = self.waiter.has_alternatives
            || fairness.may_be_wanted_by_others(self.keys, waiting.held_for, now);
        if !may_be_wanted || attempts_left == AttemptsLeft::One {
            return None;
        }
        let node_timeout = self.queue.nodes.limits.longest_node_timeout;
        let left = node_timeout.checked_sub(now.since(since))?;
        Some(left.max(Duration::from_millis(1)))
    }

    /// Returns how long this task must pause so that other processes go first, and postpones its
    /// next attempt by that time. Returns `None` if the task may ask now.
    pub(super) fn yield_to_other_processes(&self, now: Moment) -> Option<Duration> {
        let pause = match self.queue.fairness.take_pending_yield_times(self.keys, now) {
            Some(YieldTimes { left, turn_length }) => {
                // Other processes go first. Subscribe to release notices, because this process
                // counts their releases to know when its own turn has come.
                self.subscribe();
                let pause = self.queue.nodes.rng.duration_between(left / 2, left);
                // `turn_length` is how long another process is expected to hold the lock. A task of
                // `lock_any` does not wait that long, because the other processes often take a
                // different name and leave this one free.
                let turn_length = turn_length.filter(|_| !self.waiter.has_alternatives);
                pause.max(turn_length.unwrap_or_default())
            }
            None => self.queue.pauses.remaining_pause(self.keys, now)?,
        };
        self.set_expected_state(ExpectedLockState::Taken(now.after(pause)));
        Some(pause)
    }

    pub(super) fn set_expected_state(&self, expected: ExpectedLockState) {
        self.queue.with_queue(self.keys, |queue| {
            queue.waiting.get_or_insert_default().retry.expected = expected;
        });
    }

    /// Records a failed attempt, and schedules the next one.
    pub(super) fn record_failure(&self, error: &LockError, mut retry_hints: RetryHints) {
        let now = self.now();
        if matches!(error, LockError::Contended { .. }) {
            self.queue.fairness.record_other_holder(self.keys, now);
        }
        // Keep polling instead of relying on a release notice in three cases. While other processes
        // go first, a notice may not wake this task. A reader may be blocked by a waiting writer,
        // which sends no notice if it gives up. With `lock_any`, the task that a notice wakes may
        // take a different name, and leave this one free.
        retry_hints.expects_notice &= self.queue.fairness.other_turn_length(self.keys).is_none()
            && !self.waiter.is_reader()
            && !self.waiter.has_alternatives;
        let notices = self.notice_status();
        self.queue.with_queue(self.keys, |queue| {
            let waiting = queue.waiting.get_or_insert_default();
            waiting.last_error = Some(error.clone());
            let rng = &self.queue.nodes.rng;
            let is_tie = retry_hints.tie.is_some();
            let pause =
                waiting
                    .retry
                    .backoff
                    .pause_after_failed_attempt(retry_hints, notices, now, rng);
            if is_tie {
                waiting.retry.schedule_after_tie(now.after(pause));
            } else {
                waiting.retry.schedule_after_failure(now.after(pause));
            }
        });
    }

    /// Wakes the task whose turn it is, unless this process holds the resource.
    pub(super) fn wake_first_unless_held_locally(&self) {
        let now = self.now();
        wake(self.queue.with_queue(self.keys, |queue| {
            let waiting = queue.waiting.as_ref().filter(|_| queue.holder.is_none())?;
            waiting.first_ready_or_oldest_waiter(now).cloned()
        }));
    }

    pub(super) fn record_win(&self, lease: &Lease) {
        self.queue.fairness.record_win(self.keys);
        let now = self.now();
        let next = self.queue.with_queue(self.keys, |queue| {
            queue.holder = Some(lease.clone());
            let waiting = queue.waiting.get_or_insert_default();
            waiting.remove(&self.waiter);
            waiting.last_error = None;
            waiting.retry = RetrySchedule::default();
            // If a reader has won, wake the next task too. That task shares the lease if it can,
            // and otherwise asks the nodes now.
            let next = waiting
                .first_ready_or_oldest_waiter(now)
                .filter(|_| lease.claim().is_shared())
                .cloned();
            queue.share_with_first_reader(now).or(next)
        });
        wake(next);
    }

    /// Subscribes to releases by other processes, for as long as a task waits in this queue.
    pub(super) fn subscribe(&self) {
        let is_new = self.queue.with_queue(self.keys, |queue| {
            let waiting = queue.waiting.get_or_insert_default();
            let is_new = waiting.subscriptions.is_empty();
            if is_new {
                waiting.notices.clear();
            }
            is_new
        });
        if is_new {
            // Subscribe outside the mutex of the queues, because a node may send a notice at once,
            // and the callback locks that mutex.
            let subscriptions = self.queue.nodes.subscribe(self.keys, |node| {
                let (queue, keys) = (Arc::downgrade(self.queue), Arc::clone(self.keys));
                Arc::new(move |value: Option<&[u8]>| {
                    queue
                        .upgrade()
                        .inspect(|queue| queue.on_release_notice(&keys, node, value));
                })
            });
            self.queue.with_queue(self.keys, |queue| {
                queue.waiting.get_or_insert_default().subscriptions = subscriptions;
            });
        }
    }

    /// Returns whether the nodes notify this queue of releases.
    fn notice_status(&self) -> NoticeStatus {
        if !self.queue.nodes.quorum_publishes_releases() {
            NoticeStatus::Missing
        } else if self.is_subscribed_on_quorum() {
            NoticeStatus::Subscribed
        } else {
            NoticeStatus::Expected
        }
    }

    /// Whether a quorum of nodes sends release notices.
    fn is_subscribed_on_quorum(&self) -> bool {
        let quorum = self.queue.nodes.quorum();
        self.queue.with_queue(self.keys, |queue| {
            let waiting = queue.waiting.as_ref();
            waiting.is_some_and(|waiting| {
                !waiting.subscriptions.is_empty() && waiting.notices.len() >= quorum
            })
        })
    }

    /// Returns the error for a task that never got a turn. Either this process holds the lock, or
    /// another task's last attempt failed, or other tasks were ahead in the queue. The error refers
    /// to the lock as `name`.
    pub(super) fn timeout_cause(&self, name: &str) -> LockError {
        let now = self.now();
        self.queue.with_queue(self.keys, |queue| {
            let held = queue
                .holder
                .as_ref()
                .and_then(|lease| Some((lease, lease.remaining_validity(now)?)));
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
                has_several_names: self.keys.len() > 1,
                is_shared: false,
                is_own: holder.is_some(),
                holder,
                is_tie: false,
                may_be_waiting_writer: false,
                never_expires: false,
                may_be_data: false,
                too_many_readers: false,
            }
        })
    }

    /// Leaves the queue. If a lease was handed over at the same moment, returns it, and the caller
    /// must end it.
    #[must_use = "a lease that was handed over must be ended"]
    pub(super) fn leave(&self) -> Option<Lease> {
        let now = self.now();
        let next = self.queue.with_queue(self.keys, |queue| {
            let waiting = queue.waiting.as_mut()?;
            let is_own = |waiter: &Arc<Waiter>| Arc::ptr_eq(waiter, &self.waiter);
            let mut waiters = waiting.waiters.iter();
            let first = waiters.find(|waiter| is_own(waiter) || waiter.can_use_turn(now));
            let was_first = first.is_some_and(is_own);
            waiting.remove(&self.waiter);
            if was_first && !self.waiter.has_alternatives {
                // The first task leaves without the lock. Reset the backoff, so that the next task
                // asks the nodes at once. If a writer leaves, the next task may be a reader that
                // only this writer has held back.
                waiting.retry = RetrySchedule::default();
            }
            waiting
                .first_ready_or_oldest_waiter(now)
                .filter(|_| was_first)
                .cloned()
        });
        wake(next);
        self.waiter.lease.lock().take()
    }

    fn now(&self) -> Moment {
        self.queue.nodes.clock.now()
    }
}
