//! Acquires any one of several names. Each name is an ordinary lock.
//!
//! The client chooses the name, because if each node chose for itself, they would split their
//! votes. The client makes one attempt at a time, and finishes that attempt before it accepts a
//! lease that was handed over.

use std::sync::Arc;

use rand::RngExt as _;

use super::attempt::{AttemptContext, AttemptPlan};
use super::errors::{is_caused_by_data_key, timeout_error};
use super::guard::Guard;
use super::settings::{RequestSettings, RetryPolicy};
use super::trying::{FailedChoice, error_to_report, retry_ties};
use super::waiting::wait_for_any_choice;
use crate::clock::Moment;
use crate::error::LockError;
use crate::protocol::resource::{InvalidName, Resource};
use crate::protocol::truncation::truncate_for_message;
use crate::round::nodes::Nodes;
use crate::shared::Shared;

/// The maximum number of names that [`lock_any`](crate::Redlock::lock_any) accepts. A waiting task
/// joins the queue for every name, and its process asks the nodes for each of them.
pub const MAX_ANY_NAMES: usize = 64;

/// Acquires one of `names` for a request that was made at `start`. Errors refer to the whole list
/// as `label`.
pub(super) async fn acquire(
    shared: &Arc<Shared>,
    names: &[String],
    label: &str,
    settings: &RequestSettings,
    start: Moment,
) -> Result<Guard, LockError> {
    let mut names = validate_alternatives(names, &shared.prefix)?;
    for name in &names {
        shared.queue.end_kept_turns_on(&name.keys);
    }
    // Start at a random name, so that concurrent clients rarely ask for the same one.
    let first = shared
        .nodes
        .rng
        .with_generator(|rng| rng.random_range(0..names.len()));
    names.rotate_left(first);
    let choices: Vec<_> = names
        .iter()
        .map(|name| AttemptContext::new(shared, &name.label, &name.keys, settings, start))
        .collect();
    match settings.retry_policy {
        RetryPolicy::TiesOnly { max_retries } => match try_each_name(&choices).await {
            Ok(guard) => Ok(guard),
            Err(tried) => retry_ties(tried, max_retries).await,
        },
        RetryPolicy::Wait(Some(wait)) if wait.is_zero() => {
            let tried = try_each_name(&choices).await;
            tried.map_err(|tried| timeout_error(shared, label, start, error_to_report(tried)))
        }
        RetryPolicy::Wait(wait) => wait_for_any_choice(&choices, label, start, wait).await,
    }
}

/// Tries each name once, until an attempt succeeds. If a failure would affect every name, stops
/// there and returns only that failure.
async fn try_each_name<'a>(choices: &[AttemptContext<'a>]) -> Result<Guard, Vec<FailedChoice<'a>>> {
    let mut tried = Vec::new();
    for &choice in choices {
        let failure = match choice
            .attempt_without_queueing(AttemptPlan::WITHOUT_WAITING)
            .await
        {
            Ok(guard) => return Ok(guard),
            Err(failure) => failure,
        };
        if !is_specific_to_name(&failure.error, &choice.shared.nodes) {
            return Err(vec![FailedChoice { choice, failure }]);
        }
        tried.push(FailedChoice { choice, failure });
    }
    Err(tried)
}

/// Whether an attempt for another name may succeed after `error`.
fn is_specific_to_name(error: &LockError, all: &Nodes) -> bool {
    match error {
        // Try another name if this name's key holds application data instead of a lock. Do so too
        // if the nodes that have not failed are enough for a quorum. The attempt then lost only
        // because some of them have this name locked, and another name may be free.
        LockError::Unavailable { nodes, .. } => {
            is_caused_by_data_key(error) || nodes.len() + all.quorum() <= all.len()
        }
        other => other.is_contended(),
    }
}

/// One of the names that a `lock_any` request can choose from.
struct Alternative {
    /// The name, shortened for errors.
    label: String,
    /// Its one lock key.
    keys: Arc<[String]>,
}

/// Validates `names`, and returns them in the same order along with their keys.
fn validate_alternatives(names: &[String], prefix: &str) -> Result<Vec<Alternative>, InvalidName> {
    let count = names.len();
    if !(1..=MAX_ANY_NAMES).contains(&count) {
        return Err(InvalidName {
            name: names
                .first()
                .map(|name| truncate_for_message(name))
                .unwrap_or_default(),
            reason: format!("{count} names to choose from, expected 1 to {MAX_ANY_NAMES}"),
        });
    }
    let alternative = |(place, name): (usize, &String)| {
        let keys = Resource::from(name).validated_lock_keys(prefix)?;
        if names[..place].contains(name) {
            return Err(InvalidName {
                name: truncate_for_message(name),
                reason: "it is given twice, but the names to choose from must differ".to_owned(),
            });
        }
        let label = truncate_for_message(name);
        Ok(Alternative { label, keys })
    };
    names.iter().enumerate().map(alternative).collect()
}
