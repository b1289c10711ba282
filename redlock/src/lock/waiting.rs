//! Runs a request that waits, retrying until an attempt succeeds or the time runs out. Each
//! resource that would satisfy the request is a *choice*, so a request for a single resource has
//! just one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::attempt::{AttemptContext, AttemptFailure, AttemptPlan, TieHistory};
use super::errors::{most_relevant_error, timeout_error};
use super::guard::Guard;
use crate::clock::Moment;
use crate::error::LockError;
use crate::failpoint::planted;
use crate::lease::Lease;
use crate::metrics;
use crate::node::Request;
use crate::protocol::limits::Access;
use crate::protocol::resource::{Claim, waiting_writer_keys};
use crate::queue::{Asking, Keys, Tickets, Turn};
use crate::shared::Shared;

/// How long a [`WriterMark`] lasts. A waiting writer retries about once a second, and refreshes its
/// mark each time.
const WRITER_MARK_TTL: Duration = Duration::from_secs(2);

/// Acquires one of `choices` within the time limit `wait`, counted from `start`. There must be at
/// least one choice, and all must have the same options. Errors refer to them as `label`.
pub(super) async fn wait_for_any_choice(
    choices: &[AttemptContext<'_>],
    label: &str,
    start: Moment,
    wait: Option<Duration>,
) -> Result<Guard, LockError> {
    let AttemptContext {
        shared, options, ..
    } = choices[0];
    let mut failed_fast_path = None;
    if let [choice] = choices
        && options.access == Access::Exclusive
        && let Some(fast_path) = shared.queue.start_fast_path(choice.keys, start)
    {
        let plan = AttemptPlan::for_waiter(options, Asking::default(), wait);
        match choice.attempt(plan).await {
            Ok(guard) => {
                fast_path.record_win(&guard);
                return Ok(guard);
            }
            Err(failure) => failed_fast_path = Some(Box::new((fast_path, failure))),
        }
    }
    // Box the waiting path, so that it does not enlarge the future of a request whose lock is free.
    Box::pin(async move {
        let _waiting = metrics::Counted::in_gauge("redlock_waiting_tasks");
        let until = wait.map(|wait| start.after(wait));
        let keys = choices.iter().map(|choice| choice.keys);
        let mut task = WaitingTask {
            shared,
            choices,
            marks: BTreeMap::new(),
            ties: BTreeMap::new(),
            tickets: Tickets::new(&shared.queue, keys, options, start, until),
            last_error: None,
        };
        if let Some(failed_fast_path) = failed_fast_path {
            let (fast_path, failure) = *failed_fast_path;
            task.tickets.continue_after_fast_path(fast_path);
            task.record_failure(0, failure)?;
        }
        task.run(label, start).await
    })
    .await
}

/// A task that waits in the queue of each of its choices.
struct WaitingTask<'a> {
    shared: &'a Arc<Shared>,
    choices: &'a [AttemptContext<'a>],
    /// The marks that keep new readers out, keyed by the index of the choice.
    marks: BTreeMap<usize, WriterMark<'a>>,
    /// The history of each choice that has failed, keyed by the index of the choice.
    ties: BTreeMap<usize, TieHistory>,
    tickets: Tickets<'a>,
    last_error: Option<LockError>,
}

impl WaitingTask<'_> {
    /// Makes an attempt whenever it is this task's turn, until one succeeds, the time runs out or
    /// retrying becomes pointless.
    async fn run(&mut self, label: &str, start: Moment) -> Result<Guard, LockError> {
        let mut is_time_over = false;
        while !is_time_over {
            let turn = self.tickets.wait_for_turn().await;
            is_time_over = turn.is_none();
            let Some((number, turn)) = turn.or_else(|| self.turn_after_giving_up()) else {
                break;
            };
            let mut choice = self.choices[number];
            choice.history = self.ties.get(&number);
            let plan = match turn {
                Turn::Ask(asking) => {
                    AttemptPlan::for_waiter(choice.options, asking, self.tickets.time_left())
                }
                Turn::Take(lease) => match guard_for_handed_over_lease(&choice, lease).await {
                    Some(guard) => return Ok(self.record_win(number, guard)),
                    None => continue,
                },
            };
            match choice.attempt(plan).await {
                Ok(guard) => return Ok(self.record_win(number, guard)),
                Err(failure) => self.record_failure(number, failure)?,
            }
        }
        let cause = self.timeout_cause();
        Err(timeout_error(self.shared, label, start, cause))
    }

    /// Returns one more turn if an attempt has given up or given way, so that a short wait does not
    /// fail where a wait of zero would succeed.
    fn turn_after_giving_up(&self) -> Option<(usize, Turn)> {
        let (&number, _) = self.ties.iter().find(|(_, ties)| ties.needs_retry())?;
        let asking = Asking {
            is_contended: true,
            ..Asking::default()
        };
        Some((number, Turn::Ask(asking)))
    }

    /// Records a failed attempt on the choice at index `number`. Returns the attempt's error if
    /// retrying is pointless.
    fn record_failure(
        &mut self,
        number: usize,
        mut failure: AttemptFailure,
    ) -> Result<(), LockError> {
        if let Some(earlier) = self.ties.entry(number).or_default().record(&failure) {
            self.choices[number].compare_with_earlier_tie(&mut failure, &earlier);
        }
        tracing::debug!(error = %failure.error, "attempt failed");
        // A reader can be blocked by readers too, after an operator has run `PERSIST` on their key.
        if failure.is_blocked_by_readers && self.choices[number].options.access == Access::Exclusive
        {
            let new = || WriterMark::new(self.shared, self.choices[number].keys);
            self.marks.entry(number).or_insert_with(new).set();
        }
        self.tickets
            .record_failure(number, &failure.error, failure.retry_hints);
        if failure.is_lasting {
            return Err(failure.error);
        }
        if let LockError::Unavailable { nodes, .. } = &failure.error {
            self.shared.log_restart_guard_wait(nodes);
        }
        self.last_error = Some(failure.error);
        Ok(())
    }

    fn record_win(&mut self, number: usize, guard: Guard) -> Guard {
        self.tickets.record_win(number, &guard);
        guard
    }

    /// Returns the error that explains why the task did not get a lock in time.
    fn timeout_cause(&mut self) -> LockError {
        if let ([_only], Some(last)) = (self.choices, self.last_error.take()) {
            return last;
        }
        let choices = self.choices.iter().enumerate();
        let errors =
            choices.map(|(number, choice)| self.tickets.timeout_cause(number, choice.name));
        most_relevant_error(errors.collect())
    }
}

impl Drop for WaitingTask<'_> {
    fn drop(&mut self) {
        // A waiting writer sets keys on the nodes, its marks, that keep new readers out. Remove
        // them before leaving the queues, or they would block the reader that is woken next.
        self.marks.clear();
        for lease in self.tickets.leave() {
            // Pass on or release a lease that was handed to this task just as it left. Dropping a
            // guard does that.
            drop(Guard::new(self.shared, lease));
        }
    }
}

/// The mark that a writer sets while it waits for the readers of a shared lock to finish. New
/// readers have to wait while it is set on a quorum of nodes. The mark is removed when the writer
/// gets the lock or gives up.
struct WriterMark<'a> {
    shared: &'a Arc<Shared>,
    claim: Arc<Claim>,
}

impl<'a> WriterMark<'a> {
    fn new(shared: &'a Arc<Shared>, keys: &Keys) -> Self {
        Self {
            shared,
            claim: shared.new_claim(&waiting_writer_keys(keys), Access::Exclusive, None),
        }
    }

    /// Sets or refreshes the mark on every node, with its full ttl. If another writer has already
    /// set a mark, that one is left in place, because it has the same effect.
    fn set(&self) {
        if planted("writers-leave-no-mark") {
            return;
        }
        for request in Request::refresh_keys_without_lease(&self.claim, WRITER_MARK_TTL) {
            self.shared.nodes.start_round(|_| Some(request.clone()));
        }
    }
}

impl Drop for WriterMark<'_> {
    fn drop(&mut self) {
        let release = || Request::Release {
            claim: Arc::clone(&self.claim),
            notify: false,
            keep: Duration::ZERO,
            ttl: WRITER_MARK_TTL,
        };
        self.shared.nodes.start_round(|_| Some(release()));
    }
}

/// Wraps a `lease` that was handed over in a guard. Returns `None` if too little of the lease is
/// left and it cannot be extended.
pub(super) async fn guard_for_handed_over_lease(
    choice: &AttemptContext<'_>,
    lease: Lease,
) -> Option<Guard> {
    let guard = Guard::new(choice.shared, lease);
    let ttl = choice.options.ttl;
    // Extend the lease if half of its ttl or less is left, so that the new holder has time for its
    // work.
    if guard.validity() <= ttl / 2 && guard.extend(ttl).await.is_err() {
        return None;
    }
    guard.mark_picked_up();
    tracing::debug!(token = %guard.fence(), "handed over");
    Some(guard)
}
