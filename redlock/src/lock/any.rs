//! Acquires any one of several names. Each name is an ordinary lock.
//!
//! The client chooses the name, because nodes that chose would split their votes. It makes one
//! attempt at a time, and finishes it before it takes a lease that was handed over.

use std::sync::Arc;

use rand::RngExt as _;

use super::acquire::{take_over, timed_out};
use super::attempt::{Acquisition, Plan};
use super::guard::Guard;
use super::mark::Mark;
use super::terms::{Patience, Terms};
use crate::clock::Moment;
use crate::error::{Cause, LockError};
use crate::protocol::alternatives::alternatives;
use crate::queue::{Tickets, Turn};
use crate::round::nodes::Nodes;
use crate::shared::Shared;

/// Acquires one of `names`. `label` stands for all of them in errors.
pub(super) async fn acquire(
    shared: &Arc<Shared>,
    names: &[String],
    label: &str,
    terms: &Terms,
) -> Result<Guard, LockError> {
    let mut names = alternatives(names, &shared.prefix)?;
    // Clients that begin at different names seldom collide.
    let first = shared
        .nodes
        .rng
        .draw(|rng| rng.random_range(0..names.len()));
    names.rotate_left(first);
    let choices: Vec<_> = names
        .iter()
        .map(|it| Acquisition::new(shared, &it.label, &it.keys, terms))
        .collect();
    let start = shared.nodes.clock.now();
    let wait = match terms.patience {
        Patience::Once => return try_each(&choices).await,
        Patience::Wait(Some(wait)) if wait.is_zero() => {
            let tried = try_each(&choices).await;
            return tried.map_err(|last| timed_out(shared, label, start, last));
        }
        Patience::Wait(wait) => wait,
    };
    let keys = choices.iter().map(|choice| choice.keys);
    let until = wait.map(|wait| start.after(wait));
    let mut waiting = Waiting {
        shared,
        choices: &choices,
        tickets: Tickets::new(&shared.queue, keys, terms.options, until),
    };
    waiting.run(label, start).await
}

/// Makes one attempt for each name, until one succeeds.
async fn try_each(choices: &[Acquisition<'_>]) -> Result<Guard, LockError> {
    let mut errors = Vec::new();
    for choice in choices {
        match choice.once().await {
            Ok(guard) => return Ok(guard),
            Err(error) if concerns_one_name(&error, &choice.shared.nodes) => errors.push(error),
            Err(error) => return Err(error),
        }
    }
    Err(most_telling(errors))
}

/// Whether an attempt for another name may succeed after `error`.
fn concerns_one_name(error: &LockError, all: &Nodes) -> bool {
    match error {
        // If a quorum has answered, the others were needed only because some node has this name.
        LockError::Unavailable { nodes, .. } => {
            holds_data(error) || nodes.len() + all.quorum() <= all.len()
        }
        other => other.is_contended(),
    }
}

/// Whether the key of the name is no lease, so that the name will not become free.
fn holds_data(error: &LockError) -> bool {
    match error {
        LockError::Unavailable { nodes, .. } => {
            nodes.iter().any(|node| node.cause == Cause::WrongType)
        }
        LockError::Contended { never_expires, .. } => *never_expires,
        _ => false,
    }
}

/// Chooses among the errors of all names: a failure of the nodes, else a name that no client has
/// won, else the lease that ends first. Names that hold data come last.
fn most_telling(errors: Vec<LockError>) -> LockError {
    let rank = |error: &LockError| {
        let lease = match error {
            LockError::Contended {
                holder,
                retry_after,
                ..
            } => Some((holder.is_some(), *retry_after)),
            _ => None,
        };
        (holds_data(error), lease)
    };
    let first = errors.into_iter().min_by_key(rank);
    first.expect("a request has at least one name")
}

/// A task that waits in the queues of all its names.
struct Waiting<'a> {
    shared: &'a Arc<Shared>,
    choices: &'a [Acquisition<'a>],
    tickets: Tickets<'a>,
}

impl Waiting<'_> {
    /// Tries a name whenever it is this task's turn, until it gets one or no retry can succeed.
    async fn run(&mut self, label: &str, start: Moment) -> Result<Guard, LockError> {
        let mut marks: Vec<Option<Mark<'_>>> = self.choices.iter().map(|_| None).collect();
        while let Some((number, turn)) = self.tickets.turn().await {
            let choice = self.choices[number];
            let (has_followers, is_contended) = match turn {
                Turn::Ask {
                    has_followers,
                    is_contended,
                } => (has_followers, is_contended),
                Turn::Take(lease) => match take_over(&choice, lease).await {
                    Some(guard) => return Ok(self.won(number, guard)),
                    None => continue,
                },
            };
            let left = self.tickets.of(number).left();
            let plan = Plan::of_waiter(choice.options, has_followers, is_contended, left);
            let failure = match choice.attempt(plan).await {
                Ok(lease) => return Ok(self.won(number, Guard::new(self.shared, lease))),
                Err(failure) => failure,
            };
            tracing::debug!(error = %failure.error, "attempt failed");
            if failure.by_readers {
                let new = || Mark::new(self.shared, choice.keys);
                marks[number].get_or_insert_with(new).set();
            }
            self.tickets.failed(number, &failure.error, failure.refusal);
            if failure.is_hopeless {
                return Err(failure.error);
            }
        }
        Err(timed_out(self.shared, label, start, self.obstacle()))
    }

    fn won(&mut self, number: usize, guard: Guard) -> Guard {
        self.tickets.won(number, &guard);
        guard
    }

    /// Returns why the task has got no name.
    fn obstacle(&self) -> LockError {
        let choices = self.choices.iter().enumerate();
        let errors = choices.map(|(number, choice)| self.tickets.of(number).blocked(choice.name));
        most_telling(errors.collect())
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        for lease in self.tickets.leave() {
            // Dropping the guard passes the lease on or releases it.
            drop(Guard::new(self.shared, lease));
        }
    }
}
