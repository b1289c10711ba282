//! Waits for one of several resources: repeats attempts until one succeeds or the time is over. A
//! request for a single resource has one choice.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::attempt::{Acquisition, Plan};
use super::errors::{most_telling, timed_out};
use super::guard::Guard;
use super::mark::Mark;
use crate::clock::Moment;
use crate::error::LockError;
use crate::lease::Lease;
use crate::queue::{Tickets, Turn};
use crate::shared::Shared;

/// Acquires one of `choices` within `wait`. There is at least one, and all have the same options.
/// `label` stands for them in errors.
pub(super) async fn wait_for_one(
    choices: &[Acquisition<'_>],
    label: &str,
    wait: Option<Duration>,
) -> Result<Guard, LockError> {
    let Acquisition {
        shared, options, ..
    } = choices[0];
    let start = shared.nodes.clock.now();
    let until = wait.map(|wait| start.after(wait));
    let keys = choices.iter().map(|choice| choice.keys);
    let mut task = WaitingTask {
        shared,
        choices,
        tickets: Tickets::new(&shared.queue, keys, options, until),
    };
    task.run(label, start).await
}

/// A task that waits in the queue of each of its choices.
struct WaitingTask<'a> {
    shared: &'a Arc<Shared>,
    choices: &'a [Acquisition<'a>],
    tickets: Tickets<'a>,
}

impl WaitingTask<'_> {
    /// Tries a choice whenever it is this task's turn, until it gets one or no retry can succeed.
    async fn run(&mut self, label: &str, start: Moment) -> Result<Guard, LockError> {
        let mut marks = BTreeMap::new();
        let mut last = None;
        while let Some((number, turn)) = self.tickets.turn().await {
            let choice = self.choices[number];
            let plan = match turn {
                Turn::Ask {
                    has_followers,
                    is_contended,
                } => Plan::of_waiter(
                    choice.options,
                    has_followers,
                    is_contended,
                    self.tickets.left(),
                ),
                Turn::Take(lease) => match take_over(&choice, lease).await {
                    Some(guard) => return Ok(self.won(number, guard)),
                    None => continue,
                },
            };
            let failure = match choice.attempt(plan).await {
                Ok(guard) => return Ok(self.won(number, guard)),
                Err(failure) => failure,
            };
            tracing::debug!(error = %failure.error, "attempt failed");
            if failure.by_readers {
                let new = || Mark::new(self.shared, choice.keys);
                marks.entry(number).or_insert_with(new).set();
            }
            self.tickets.failed(number, &failure.error, failure.refusal);
            if failure.is_hopeless {
                return Err(failure.error);
            }
            last = Some(failure.error);
        }
        Err(timed_out(self.shared, label, start, self.obstacle(last)))
    }

    fn won(&mut self, number: usize, guard: Guard) -> Guard {
        self.tickets.won(number, &guard);
        guard
    }

    /// Returns why the task has got nothing. `last` is the error of its last attempt.
    fn obstacle(&self, last: Option<LockError>) -> LockError {
        if let ([_only], Some(last)) = (self.choices, last) {
            return last;
        }
        let choices = self.choices.iter().enumerate();
        let errors = choices.map(|(number, choice)| self.tickets.obstacle(number, choice.name));
        most_telling(errors.collect())
    }
}

impl Drop for WaitingTask<'_> {
    fn drop(&mut self) {
        for lease in self.tickets.leave() {
            // The lease was handed over at this moment. Dropping the guard passes it on or releases it.
            drop(Guard::new(self.shared, lease));
        }
    }
}

/// Returns the guard of a `lease` that was handed over. `None` if too little of it is left.
async fn take_over(choice: &Acquisition<'_>, lease: Lease) -> Option<Guard> {
    let guard = Guard::new(choice.shared, lease);
    let ttl = choice.options.ttl;
    // The work gets at least half of the time.
    if guard.validity() <= ttl / 2 && guard.extend(ttl).await.is_err() {
        return None;
    }
    guard.taken();
    tracing::debug!(token = %guard.fence(), "handed over");
    Some(guard)
}
