//! Acquires any one of several names. Each name is an ordinary lock.
//!
//! The client chooses the name, because nodes that chose would split their votes. It makes one
//! attempt at a time, and finishes it before it takes a lease that was handed over.

use std::sync::Arc;

use rand::RngExt as _;

use super::attempt::{Acquisition, AttemptPlan};
use super::errors::{is_caused_by_data_key, timeout_error};
use super::guard::Guard;
use super::settings::{RequestSettings, RetryPolicy};
use super::trying::{FailedChoice, error_to_report, retry_ties};
use super::waiting::wait_for_any_choice;
use crate::clock::Moment;
use crate::error::LockError;
use crate::protocol::alternatives::validate_alternatives;
use crate::round::nodes::Nodes;
use crate::shared::Shared;

/// Acquires one of `names` for a request that began at `start`. `label` stands for all of them in
/// errors.
pub(super) async fn acquire(
    shared: &Arc<Shared>,
    names: &[String],
    label: &str,
    settings: &RequestSettings,
    start: Moment,
) -> Result<Guard, LockError> {
    let mut names = validate_alternatives(names, &shared.prefix)?;
    // Begin at a random name, so that concurrent clients seldom ask for the same one.
    let first = shared
        .nodes
        .rng
        .draw(|rng| rng.random_range(0..names.len()));
    names.rotate_left(first);
    let choices: Vec<_> = names
        .iter()
        .map(|name| Acquisition::new(shared, &name.label, &name.keys, settings))
        .collect();
    match settings.retry_policy {
        RetryPolicy::Never => try_each_name(&choices).await.map_err(error_to_report),
        RetryPolicy::TiesOnly => match try_each_name(&choices).await {
            Ok(guard) => Ok(guard),
            Err(tried) => retry_ties(tried).await,
        },
        RetryPolicy::Wait(Some(wait)) if wait.is_zero() => {
            let tried = try_each_name(&choices).await;
            tried.map_err(|tried| timeout_error(shared, label, start, error_to_report(tried)))
        }
        RetryPolicy::Wait(wait) => wait_for_any_choice(&choices, label, start, wait).await,
    }
}

/// Makes one attempt for each name, until one succeeds. Stops at a failure that concerns all names,
/// and returns only that one.
async fn try_each_name<'a>(choices: &[Acquisition<'a>]) -> Result<Guard, Vec<FailedChoice<'a>>> {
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
