//! A waiting task's tickets: one place in the queue of each resource that it could use.
//!
//! All tickets share one [`Waiter`], so releasing any of the resources wakes the task, and the task
//! is never handed more than one lease at a time. It also asks the nodes for only one resource at a
//! time.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::backoff::RetryHints;
use super::fast_path::FastPathAttempt;
use super::retry::ExpectedLockState;
use super::ticket::{AskDecision, AttemptsLeft, TURN_CHECK_INTERVAL, Ticket, Waiter};
use super::{Keys, WaitQueue};
use crate::clock::Moment;
use crate::error::LockError;
use crate::lease::Lease;
use crate::protocol::limits::LockOptions;
use crate::protocol::waiters::Rank;

/// During the first attempts of a `lock_any` task, later tasks may take its other names, so that
/// free names are taken in parallel. After this many attempts the task keeps its place in all
/// queues, or it could starve.
const MAX_OVERTAKABLE_ATTEMPTS: u32 = 3;

/// What a waiting task does next.
pub(crate) enum Turn {
    /// Take this lease, which was handed over.
    Take(Lease),
    /// Ask the nodes.
    Ask(Asking),
}

/// The circumstances of a waiting task's attempt.
#[derive(Clone, Copy, Default)]
pub(crate) struct Asking {
    /// Whether more requests of this process wait, or will follow at once.
    pub(crate) has_followers: bool,
    /// Whether other processes want the lock.
    pub(crate) is_contended: bool,
    /// The rank in the nodes' lists of waiters, or `None` if the attempt ignores them.
    pub(crate) rank: Option<Rank>,
}

/// A task's places in all of its queues. The owner must call [`leave`](Self::leave) when it stops
/// waiting.
pub(crate) struct Tickets<'a> {
    queue: &'a WaitQueue,
    waiter: Arc<Waiter>,
    tickets: Vec<Ticket<'a>>,
    /// The deadline of the wait. `None` for an unlimited wait.
    until: Option<Moment>,
    attempts: u32,
    /// The index of the resource whose attempt is in flight.
    asking: Option<usize>,
}

/// A resource that the task may ask for. Resources that seem free sort first, and the rest by their
/// due time.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    due_at: Option<Moment>,
    number: usize,
    has_followers: bool,
}

/// What a task finds when it checks all its queues.
enum QueueCheck {
    Candidate(Candidate),
    /// Check again after this time.
    Wait(Duration),
}

impl<'a> Tickets<'a> {
    /// Joins the end of the queue of each of `resources`, for a request that was made at `start`.
    pub(crate) fn new(
        queue: &'a Arc<WaitQueue>,
        resources: impl ExactSizeIterator<Item = &'a Keys>,
        options: LockOptions,
        start: Moment,
        until: Option<Moment>,
    ) -> Self {
        let now = queue.nodes.clock.now();
        let waiter = Arc::new(Waiter::new(options, resources.len(), start, now));
        if waiter.has_alternatives {
            queue.has_lock_any.store(true, Ordering::Relaxed);
        }
        let join = |keys| Ticket::new(queue, keys, Arc::clone(&waiter));
        Self {
            queue,
            tickets: resources.map(join).collect(),
            waiter,
            until,
            attempts: 0,
            asking: None,
        }
    }

    /// Takes over from a failed `fast_path` attempt, by moving this task to the front of its only
    /// queue.
    pub(crate) fn continue_after_fast_path(&mut self, fast_path: FastPathAttempt<'_>) {
        let deadline = self.queue.attempt_deadline(self.now());
        *self.waiter.next_check_by.lock() = deadline;
        self.attempts = 1;
        self.asking = Some(0);
        self.tickets[0].move_to_front(deadline);
        drop(fast_path);
    }

    /// Waits for this task's turn, and returns it along with the index of its resource. Returns
    /// `None` if the time runs out first. The first attempt is made even if no time is left.
    ///
    /// Cancel-safe: a lease that was handed over stays with the tickets.
    pub(crate) async fn wait_for_turn(&mut self) -> Option<(usize, Turn)> {
        loop {
            let now = self.now();
            if let Some(handed_over) = self.take_handed_over_lease(now) {
                return Some(handed_over);
            }
            let is_over = self.is_past_deadline(now);
            let attempts_left = match (is_over, self.attempts) {
                (false, _) => AttemptsLeft::Many,
                (true, 0) => AttemptsLeft::One,
                (true, _) => return None,
            };
            match self.check_queues(attempts_left, now) {
                QueueCheck::Candidate(candidate) => {
                    return Some((candidate.number, self.start_attempt(&candidate, now)));
                }
                QueueCheck::Wait(_) if is_over => return None,
                QueueCheck::Wait(pause) => self.sleep_until_woken(pause).await,
            }
        }
    }

    /// Returns the time until the deadline. `None` for an unlimited wait.
    pub(crate) fn time_left(&self) -> Option<Duration> {
        self.until.map(|until| until.since(self.now()))
    }

    /// Records that the task has won `lease` on the resource at index `number`, or taken it over
    /// from another task.
    pub(crate) fn record_win(&mut self, number: usize, lease: &Lease) {
        self.asking = None;
        self.tickets[number].record_win(lease);
    }

    /// Records a failed attempt on the resource at index `number`, and schedules the next one.
    pub(crate) fn record_failure(
        &mut self,
        number: usize,
        error: &LockError,
        retry_hints: RetryHints,
    ) {
        self.asking = None;
        self.waiter.can_be_overtaken.store(false, Ordering::Relaxed);
        let ticket = &self.tickets[number];
        if retry_hints.free_in.is_some() && !self.is_past_deadline(self.now()) {
            ticket.subscribe();
        }
        ticket.record_failure(error, retry_hints);
        // Wake the first task of the queue. This task may have overtaken it, for example while its
        // future was not polled. The first task then sleeps until this attempt has ended.
        ticket.wake_first_unless_held_locally();
    }

    /// Returns the error that explains why the task did not get the resource at index `number`. The
    /// error refers to the resource as `name`.
    pub(crate) fn timeout_cause(&self, number: usize, name: &str) -> LockError {
        self.tickets[number].timeout_cause(name)
    }

    /// Leaves all queues. Returns any leases that were handed over in the meantime, which the
    /// caller must end.
    #[must_use = "a lease that was handed over must be ended"]
    pub(crate) fn leave(&self) -> Vec<Lease> {
        if let Some(number) = self.asking {
            self.tickets[number].set_expected_state(ExpectedLockState::Free);
            self.tickets[number].wake_first_unless_held_locally();
        }
        self.tickets.iter().filter_map(Ticket::leave).collect()
    }

    /// Takes the lease that another task has handed over to this task. Also returns the number of
    /// its resource.
    fn take_handed_over_lease(&self, now: Moment) -> Option<(usize, Turn)> {
        if self.waiter.is_reader() {
            self.tickets
                .iter()
                .for_each(|ticket| ticket.share_with_first_reader(now));
        }
        let lease = self.waiter.lease.lock().take()?;
        let is_for = |ticket: &Ticket<'_>| ticket.keys == lease.claim().keys();
        let number = self.tickets.iter().position(is_for)?;
        Some((number, Turn::Take(lease)))
    }

    fn check_queues(&self, attempts_left: AttemptsLeft, now: Moment) -> QueueCheck {
        *self.waiter.next_check_by.lock() = self.queue.attempt_deadline(now);
        let mut pause = TURN_CHECK_INTERVAL;
        let mut candidates = Vec::new();
        for (number, ticket) in self.tickets.iter().enumerate() {
            match ticket.decide_whether_to_ask(attempts_left, now) {
                AskDecision::Ask {
                    due_at,
                    has_followers,
                } => candidates.push(Candidate {
                    due_at,
                    number,
                    has_followers,
                }),
                AskDecision::Wait(left) => pause = pause.min(left),
            }
        }
        candidates.sort_unstable();
        for candidate in candidates {
            if attempts_left == AttemptsLeft::One {
                return QueueCheck::Candidate(candidate);
            }
            match self.tickets[candidate.number].yield_to_other_processes(now) {
                Some(left) => pause = pause.min(left),
                None => return QueueCheck::Candidate(candidate),
            }
        }
        QueueCheck::Wait(pause)
    }

    fn start_attempt(&mut self, candidate: &Candidate, now: Moment) -> Turn {
        self.attempts = self.attempts.saturating_add(1);
        self.asking = Some(candidate.number);
        let ticket = &self.tickets[candidate.number];
        let deadline = *self.waiter.next_check_by.lock();
        let rank = ticket.start_attempt(deadline, now);
        if self.waiter.has_alternatives && self.attempts <= MAX_OVERTAKABLE_ATTEMPTS {
            self.waiter.can_be_overtaken.store(true, Ordering::Relaxed);
            let others = self
                .tickets
                .iter()
                .filter(|other| other.keys != ticket.keys);
            others.for_each(Ticket::wake_first_unless_held_locally);
        }
        Turn::Ask(Asking {
            has_followers: candidate.has_followers || self.queue.is_loop(ticket.keys),
            is_contended: ticket.is_contended(now),
            // A request whose time is over takes a free lock, as one that does not wait would.
            rank: rank.filter(|_| !self.is_past_deadline(now)),
        })
    }

    /// Sleeps until this task is woken, but no longer than `pause`.
    async fn sleep_until_woken(&self, pause: Duration) {
        let pause = self.time_left().map_or(pause, |left| left.min(pause));
        *self.waiter.next_check_by.lock() = self.now().after(pause);
        let _ = tokio::time::timeout(pause, self.waiter.wake.notified()).await;
    }

    fn is_past_deadline(&self, now: Moment) -> bool {
        self.until.is_some_and(|until| until <= now)
    }

    fn now(&self) -> Moment {
        self.queue.nodes.clock.now()
    }
}
