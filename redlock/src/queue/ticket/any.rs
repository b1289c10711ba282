//! The places of a task that waits for any of several names: one in the queue of each name.
//!
//! All places have the same [`Waiter`], so a release of any name wakes the task, and only one lease
//! at a time is handed to it. The task asks the nodes for one name at a time.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Chance, Look, RECHECK, Ticket, Turn, Waiter};
use crate::clock::Moment;
use crate::error::LockError;
use crate::lease::Lease;
use crate::protocol::limits::LockOptions;
use crate::queue::backoff::Refusal;
use crate::queue::retry::{Prospect, Retry};
use crate::queue::{Keys, WaitQueue, wake};

/// During this many attempts of a task, the tasks behind it may get the other names. So free names
/// are taken in parallel. After that the task keeps its place, so that it is not passed for ever.
const PASSABLE_ATTEMPTS: u32 = 3;

/// The places of one task. Its owner must call [`leave`](Self::leave) at the end.
pub(crate) struct Tickets<'a> {
    /// At least one.
    tickets: Vec<Ticket<'a>>,
    attempts: u32,
    /// The number of the name that the task asks the nodes for.
    asking: Option<usize>,
}

/// A name that the task may ask for. The most promising one sorts first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    due_at: Option<Moment>,
    number: usize,
    has_followers: bool,
}

/// What a task finds when it checks all its queues.
enum Found {
    /// A turn for the name with this number.
    Turn(usize, Turn),
    /// Check again after this time.
    Wait(Duration),
}

impl<'a> Tickets<'a> {
    /// Joins the end of the queue of each of `names`.
    pub(crate) fn new(
        queue: &'a Arc<WaitQueue>,
        names: impl Iterator<Item = &'a Keys>,
        options: LockOptions,
        until: Option<Moment>,
    ) -> Self {
        let waiter = Arc::new(Waiter {
            has_alternatives: true,
            ..Waiter::new(options, queue.nodes.clock.now())
        });
        let join = |keys| Ticket::join(queue, keys, Arc::clone(&waiter), until);
        Self {
            tickets: names.map(join).collect(),
            attempts: 0,
            asking: None,
        }
    }

    /// Returns the place in the queue of the name with this number.
    pub(crate) fn of(&self, number: usize) -> &Ticket<'a> {
        &self.tickets[number]
    }

    /// Waits for a turn, and returns it with the number of its name. `None` if the wait ends
    /// before. The first attempt is made even if no time is left.
    ///
    /// Cancel-safe: a lease that was handed over stays with the tickets.
    pub(crate) async fn turn(&mut self) -> Option<(usize, Turn)> {
        loop {
            let is_over = self.of(0).left().is_some_and(|left| left.is_zero());
            match self.look() {
                Found::Turn(number, turn @ Turn::Take(_)) => return Some((number, turn)),
                Found::Turn(number, turn) if !is_over || self.attempts == 0 => {
                    self.begin_attempt(number);
                    return Some((number, turn));
                }
                Found::Wait(pause) if !is_over => self.of(0).pause(pause).await,
                Found::Turn(..) | Found::Wait(_) => return None,
            }
        }
    }

    /// Notes that the attempt for the name with this number has won `lease`, or that the task has
    /// taken it over.
    pub(crate) fn won(&mut self, number: usize, lease: &Lease) {
        self.asking = None;
        self.of(number).won(lease);
    }

    /// Notes that the attempt for the name with this number has failed, and schedules the next one.
    pub(crate) fn failed(&mut self, number: usize, error: &LockError, refusal: Refusal) {
        self.asking = None;
        let ticket = self.of(number);
        ticket.waiter.is_passable.store(false, Ordering::Relaxed);
        ticket.failed(error);
        if refusal.free_in.is_some() {
            ticket.subscribe();
        }
        let (notices, now) = (ticket.notices(), ticket.now());
        ticket.with_retry(|retry| {
            let rng = &ticket.queue.nodes.rng;
            let pause = retry.backoff.after(refusal, notices, now, rng);
            retry.failed(now.after(pause));
        });
        // A task before this one may have become idle during the attempt.
        ticket.wake_first();
    }

    /// Leaves all queues. Returns the leases that were handed over meanwhile, which must be ended.
    #[must_use = "a lease that was handed over must be ended"]
    pub(crate) fn leave(&self) -> Vec<Lease> {
        if let Some(number) = self.asking {
            self.of(number)
                .with_retry(|retry| retry.prospect = Prospect::Free);
            self.of(number).wake_first();
        }
        self.tickets.iter().filter_map(Ticket::leave).collect()
    }

    fn look(&self) -> Found {
        if let Some(found) = self.handed_over() {
            return found;
        }
        let now = self.of(0).now();
        self.of(0).allow_for_attempt(now);
        let mut pause = RECHECK;
        let mut candidates = Vec::new();
        for (number, ticket) in self.tickets.iter().enumerate() {
            match ticket.look_as_alternative(now) {
                (Look::Turn(Turn::Ask { has_followers, .. }), due_at) => {
                    candidates.push(Candidate {
                        due_at,
                        number,
                        has_followers,
                    });
                }
                (Look::Wait(left), _) => pause = pause.min(left),
                (Look::Turn(turn), _) => return Found::Turn(number, turn),
            }
        }
        candidates.sort_unstable();
        for candidate in candidates {
            let ticket = self.of(candidate.number);
            if let Some(left) = ticket.give_way(now) {
                ticket.with_retry(|retry| retry.prospect = Prospect::Taken(now.after(left)));
                pause = pause.min(left);
                continue;
            }
            let turn = Turn::Ask {
                has_followers: candidate.has_followers,
                is_contended: ticket.queue.fairness.is_contended(ticket.keys, now),
            };
            return Found::Turn(candidate.number, turn);
        }
        Found::Wait(pause)
    }

    fn handed_over(&self) -> Option<Found> {
        let lease = self.of(0).waiter.lease.lock().take()?;
        let is_for = |ticket: &Ticket<'_>| ticket.keys == lease.claim().keys();
        let number = self.tickets.iter().position(is_for)?;
        Some(Found::Turn(number, Turn::Take(lease)))
    }

    fn begin_attempt(&mut self, number: usize) {
        self.attempts = self.attempts.saturating_add(1);
        self.asking = Some(number);
        let ticket = self.of(number);
        let over_by = *ticket.waiter.back_by.lock();
        ticket.with_retry(|retry| retry.prospect = Prospect::Asked(over_by));
        if self.attempts <= PASSABLE_ATTEMPTS {
            ticket.waiter.is_passable.store(true, Ordering::Relaxed);
            let others = self.tickets.iter().filter(|it| it.keys != ticket.keys);
            others.for_each(Ticket::wake_first);
        }
    }
}

impl Ticket<'_> {
    /// Returns whether the task may ask for this name, and since when the attempt is due.
    fn look_as_alternative(&self, now: Moment) -> (Look, Option<Moment>) {
        self.queue.with(self.keys, |queue| {
            // The task always waits for the answer to a release, which tells of other processes.
            // Meanwhile it can take another name.
            let is_contended = true;
            let look = self.look_in(queue, Chance::OneOfMany, is_contended, now);
            let due_at = queue.waiting.get_or_insert_default().retry.due_at();
            match (look, due_at) {
                (Look::Turn(_), Some(at)) if at > now => (Look::Wait(at.since(now)), due_at),
                (look, _) => (look, due_at),
            }
        })
    }

    fn with_retry(&self, change: impl FnOnce(&mut Retry)) {
        self.queue.with(self.keys, |queue| {
            change(&mut queue.waiting.get_or_insert_default().retry);
        });
    }

    /// Wakes the task whose turn it is, unless this process holds the name.
    fn wake_first(&self) {
        let now = self.now();
        wake(self.queue.with(self.keys, |queue| {
            let waiting = queue.waiting.as_ref().filter(|_| queue.holder.is_none())?;
            waiting.first(now).cloned()
        }));
    }
}
