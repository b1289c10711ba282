//! Acquires any one of several names. Each name is an ordinary lock.
//!
//! The client chooses the name, because nodes that chose would split their votes. It makes one
//! attempt at a time, and finishes it before it takes a lease that was handed over.

use std::sync::Arc;

use rand::RngExt as _;

use super::attempt::{Acquisition, Plan};
use super::errors::{holds_data, timed_out};
use super::guard::Guard;
use super::terms::{Patience, Terms};
use super::trying::{Tried, error_of, retry_ties};
use super::waiting::wait_for_one;
use crate::clock::Moment;
use crate::error::LockError;
use crate::protocol::alternatives::alternatives;
use crate::round::nodes::Nodes;
use crate::shared::Shared;

/// Acquires one of `names` for a request that began at `start`. `label` stands for all of them in
/// errors.
pub(super) async fn acquire(
    shared: &Arc<Shared>,
    names: &[String],
    label: &str,
    terms: &Terms,
    start: Moment,
) -> Result<Guard, LockError> {
    let mut names = alternatives(names, &shared.prefix)?;
    // Begin at a random name, so that concurrent clients seldom ask for the same one.
    let first = shared
        .nodes
        .rng
        .draw(|rng| rng.random_range(0..names.len()));
    names.rotate_left(first);
    let choices: Vec<_> = names
        .iter()
        .map(|it| Acquisition::new(shared, &it.label, &it.keys, terms))
        .collect();
    match terms.patience {
        Patience::Once => try_each(&choices).await.map_err(error_of),
        Patience::Try => match try_each(&choices).await {
            Ok(guard) => Ok(guard),
            Err(tried) => retry_ties(tried).await,
        },
        Patience::Wait(Some(wait)) if wait.is_zero() => {
            let tried = try_each(&choices).await;
            tried.map_err(|tried| timed_out(shared, label, start, error_of(tried)))
        }
        Patience::Wait(wait) => wait_for_one(&choices, label, start, wait).await,
    }
}

/// Makes one attempt for each name, until one succeeds. Stops at a failure that concerns all names,
/// and returns only that one.
async fn try_each<'a>(choices: &[Acquisition<'a>]) -> Result<Guard, Vec<Tried<'a>>> {
    let mut tried = Vec::new();
    for &choice in choices {
        let failure = match choice.once(Plan::ONCE).await {
            Ok(guard) => return Ok(guard),
            Err(failure) => failure,
        };
        if !concerns_one_name(&failure.error, &choice.shared.nodes) {
            return Err(vec![Tried { choice, failure }]);
        }
        tried.push(Tried { choice, failure });
    }
    Err(tried)
}

/// Whether an attempt for another name may succeed after `error`.
fn concerns_one_name(error: &LockError, all: &Nodes) -> bool {
    match error {
        // Try another name if this name's key holds application data instead of a lock. Do so too
        // if the nodes that have not failed are enough for a quorum. The attempt then lost only
        // because some of them have this name locked, and another name may be free.
        LockError::Unavailable { nodes, .. } => {
            holds_data(error) || nodes.len() + all.quorum() <= all.len()
        }
        other => other.is_contended(),
    }
}
