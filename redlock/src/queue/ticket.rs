//! The place of a task in the queue of one resource.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rand::RngExt as _;
use tokio::sync::Notify;

use super::backoff::RetryHints;
use super::retry::{ExpectedLockState, RetrySchedule};
use super::{Keys, ResourceQueue, WaitQueue, wake};
use crate::clock::Moment;
use crate::error::LockError;
use crate::failpoint::planted;
use crate::lease::Lease;
use crate::mutex::Mutex;
use crate::protocol::limits::{Access, LockOptions};
use crate::protocol::lock_value::owner_of;
use crate::protocol::waiters::{MIN_RESERVATION, Rank};

/// How often a waiting task checks whether it is its turn. These checks also show the tasks behind
/// it that its future is still being polled.
pub(super) const TURN_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How late a task's check may be before the task is assumed to be no longer polled.
pub(super) const TURN_CHECK_GRACE_PERIOD: Duration = Duration::from_millis(250);

/// How long a task of `lock_any` waits without a place, unless others are listed.
const MAX_UNLISTED_WAIT: Duration = Duration::from_millis(20);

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
    /// When the task asked for the lock.
    arrived_at: Moment,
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
    pub(super) fn new(options: LockOptions, names: usize, arrived_at: Moment, now: Moment) -> Self {
        Self {
            options,
            arrived_at,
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
        let round_trip = self.queue.nodes.quorum_round_trip();
        self.queue.with_queue(self.keys, |queue| {
            let waiting = queue.waiting.get_or_insert_default();
            waiting.remove(&self.waiter);
            waiting.waiters.push_front(Arc::clone(&self.waiter));
            waiting.retry.start_attempt(deadline, round_trip);
        });
    }

    /// Records the start of an attempt that will end by `deadline`. Returns the queue's rank if the
    /// attempt has to line up, because other processes may want the lock.
    pub(super) fn start_attempt(&self, deadline: Moment, now: Moment) -> Option<Rank> {
        let round_trip = self.queue.nodes.quorum_round_trip();
        let may_line_up = self.queue.nodes.quorum_publishes_releases() && !self.skips_lists(now);
        self.queue.with_queue(self.keys, |queue| {
            let may_be_wanted =
                queue.subscription.is_some() || self.queue.expects_rivals(self.keys, now);
            let waiting = queue.waiting.get_or_insert_default();
            waiting.retry.start_attempt(deadline, round_trip);
            if waiting.rank.is_none() && may_line_up && may_be_wanted {
                waiting.rank = Some(self.new_rank(now));
            }
            waiting.rank
        })
    }

    /// Whether a task of `lock_any` still waits without a place. Joining and leaving the list of
    /// each name is not worth its requests if the wait is short.
    fn skips_lists(&self, now: Moment) -> bool {
        self.waiter.has_alternatives
            && now.since(self.waiter.arrived_at) < MAX_UNLISTED_WAIT
            && !self.queue.contention.has_listed_rivals(self.keys, now)
    }

    fn new_rank(&self, now: Moment) -> Rank {
        let WaitQueue {
            nodes, contention, ..
        } = &**self.queue;
        let id: u32 = nodes.rng.with_generator(|rng| rng.random());
        if planted("ranks-ignore-arrival") {
            return Rank::new(id.into(), id);
        }
        let waited = now.since(self.waiter.arrived_at).as_micros();
        let waited = u64::try_from(waited).unwrap_or_default();
        let arrival = nodes.clock.unix_micros().saturating_sub(waited);
        Rank::new(arrival.max(contention.min_stamp(self.keys, now)), id)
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
        self.queue.contention.is_contended(self.keys, now)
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
                    // Check in time for any reservation that begins meanwhile, so that its notice
                    // need not wake this task.
                    AskDecision::Wait(at.since(now).min(MIN_RESERVATION))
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
        let contention = &self.queue.contention;
        let may_be_wanted = self.waiter.has_alternatives
            || contention.may_be_wanted_by_others(self.keys, waiting.held_for, now);
        if !may_be_wanted || attempts_left == AttemptsLeft::One {
            return None;
        }
        let node_timeout = self.queue.nodes.limits.longest_node_timeout;
        let left = node_timeout.checked_sub(now.since(since))?;
        Some(left.max(Duration::from_millis(1)))
    }

    /// Returns how long this task must pause so that unlisted waiters get a turn, and postpones
    /// its next attempt by that time. Returns `None` if the task may ask now.
    pub(super) fn yield_to_other_processes(&self, now: Moment) -> Option<Duration> {
        let pause = self.queue.pauses.remaining_pause(self.keys, now)?;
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
            self.queue.contention.record_other_holder(self.keys, now);
        } else {
            // A process that cannot reach a quorum must not keep the lock from those that can.
            self.give_up_place();
        }
        // Keep a reader polling instead of relying on a release notice. It may be blocked by a
        // waiting writer, which sends no notice if it gives up.
        retry_hints.expects_notice &= !self.waiter.is_reader();
        let notices = self.queue.notice_status(self.keys);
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

    fn give_up_place(&self) {
        let take_rank = |queue: &mut ResourceQueue| queue.waiting.as_mut()?.rank.take();
        if let Some(rank) = self.queue.with_queue(self.keys, take_rank) {
            self.queue.give_up_place(self.keys, rank);
        }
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
        let now = self.now();
        let mut rank = None;
        let next = self.queue.with_queue(self.keys, |queue| {
            queue.holder = Some(lease.clone());
            let waiting = queue.waiting.get_or_insert_default();
            waiting.remove(&self.waiter);
            waiting.last_error = None;
            rank = waiting.rank.take();
            waiting.retry = RetrySchedule::default();
            // If a reader has won, wake the next task too. That task shares the lease if it can,
            // and otherwise asks the nodes now.
            let next = waiting
                .first_ready_or_oldest_waiter(now)
                .filter(|_| lease.claim().is_shared())
                .cloned();
            queue.share_with_first_reader(now).or(next)
        });
        // A grant uses up the place, but a hand-over leaves it in the lists.
        let granted_rank = lease.claim().place().map(|place| place.rank);
        if let Some(rank) = rank.filter(|rank| Some(*rank) != granted_rank) {
            self.queue.give_up_place(self.keys, rank);
        }
        wake(next);
    }

    pub(super) fn subscribe(&self) {
        self.queue.subscribe(self.keys);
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
        let mut rank = None;
        let next = self.queue.with_queue(self.keys, |queue| {
            let waiting = queue.waiting.as_mut()?;
            let is_own = |waiter: &Arc<Waiter>| Arc::ptr_eq(waiter, &self.waiter);
            let mut waiters = waiting.waiters.iter();
            let first = waiters.find(|waiter| is_own(waiter) || waiter.can_use_turn(now));
            let was_first = first.is_some_and(is_own);
            waiting.remove(&self.waiter);
            rank = waiting.rank.take_if(|_| waiting.waiters.is_empty());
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
        if let Some(rank) = rank {
            self.queue.give_up_place(self.keys, rank);
        }
        wake(next);
        self.waiter.lease.lock().take()
    }

    fn now(&self) -> Moment {
        self.queue.nodes.clock.now()
    }
}
