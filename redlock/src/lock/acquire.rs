//! Acquires a lock: repeats attempts, with pauses, until one succeeds or the time is over.

use std::sync::Arc;

use super::attempt::{Acquisition, Plan};
use super::guard::Guard;
use super::mark::Mark;
use super::terms::{Patience, Terms};
use crate::clock::Moment;
use crate::error::LockError;
use crate::lease::Lease;
use crate::protocol::resource::Resource;
use crate::queue::{Backoff, Ticket, Turn};
use crate::shared::Shared;

/// Acquires `resource`. `label` stands for it in errors.
pub(super) async fn acquire(
    shared: &Arc<Shared>,
    resource: &Resource,
    label: &str,
    terms: &Terms,
) -> Result<Guard, LockError> {
    let keys = resource.keys(&shared.prefix)?;
    let acquisition = Acquisition::new(shared, label, &keys, terms);
    let Patience::Wait(wait) = terms.patience else {
        return acquisition.once().await;
    };
    let start = shared.nodes.clock.now();
    let until = wait.map(|wait| start.after(wait));
    let waiting = Waiting {
        acquisition,
        ticket: Ticket::new(&shared.queue, &keys, terms.options, until),
        start,
    };
    waiting.run().await
}

/// Returns the guard of a `lease` that was handed over. `None` if too little of it is left.
pub(super) async fn take_over(acquisition: &Acquisition<'_>, lease: Lease) -> Option<Guard> {
    let (guard, ttl) = (
        Guard::new(acquisition.shared, lease),
        acquisition.options.ttl,
    );
    // The work gets at least half of the time.
    if guard.validity() <= ttl / 2 && guard.extend(ttl).await.is_err() {
        return None;
    }
    guard.taken();
    tracing::debug!(token = %guard.fence(), "handed over");
    Some(guard)
}

/// Returns the error of a request that has waited since `start`.
pub(super) fn timed_out(shared: &Shared, label: &str, start: Moment, last: LockError) -> LockError {
    LockError::TimedOut {
        resource: label.to_owned(),
        waited: shared.nodes.clock.now().since(start),
        last: Box::new(last),
    }
}

/// A task that waits in the queue.
struct Waiting<'a> {
    acquisition: Acquisition<'a>,
    ticket: Ticket<'a>,
    start: Moment,
}

impl Waiting<'_> {
    /// Tries whenever it is this task's turn, until it gets the lock or no retry can succeed.
    async fn run(&self) -> Result<Guard, LockError> {
        let Acquisition {
            shared,
            name,
            keys,
            options,
            ..
        } = self.acquisition;
        let mut backoff = Backoff::default();
        let (mut last, mut mark) = (None, None);
        while let Some(turn) = self.ticket.turn(last.is_none()).await {
            let (has_followers, is_contended) = match turn {
                Turn::Ask {
                    has_followers,
                    is_contended,
                } => (has_followers, is_contended),
                Turn::Take(lease) => match take_over(&self.acquisition, lease).await {
                    Some(guard) => return Ok(self.won(guard)),
                    None => continue,
                },
            };
            let plan = Plan::of_waiter(options, has_followers, is_contended, self.ticket.left());
            let failure = match self.acquisition.attempt(plan).await {
                Ok(lease) => return Ok(self.won(Guard::new(shared, lease))),
                Err(failure) => failure,
            };
            tracing::debug!(error = %failure.error, "attempt failed");
            if failure.by_readers {
                mark.get_or_insert_with(|| Mark::new(shared, keys)).set();
            }
            self.ticket.failed(&failure.error);
            if failure.is_hopeless {
                return Err(failure.error);
            }
            last = Some(failure.error);
            if self.ticket.left().is_some_and(|left| left.is_zero()) {
                break;
            }
            if failure.refusal.free_in.is_some() {
                self.ticket.subscribe();
            }
            let (notices, now) = (self.ticket.notices(), shared.nodes.clock.now());
            let pause = backoff.after(failure.refusal, notices, now, &shared.nodes.rng);
            self.ticket.pause(pause).await;
        }
        let last = last.unwrap_or_else(|| self.ticket.blocked(name));
        Err(timed_out(shared, name, self.start, last))
    }

    fn won(&self, guard: Guard) -> Guard {
        self.ticket.won(&guard);
        guard
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if let Some(lease) = self.ticket.leave() {
            // The lease was handed over at this moment. Dropping the guard passes it on or releases it.
            drop(Guard::new(self.acquisition.shared, lease));
        }
    }
}
