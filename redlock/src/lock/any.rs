//! Acquires any one of several names. Each name is an ordinary lock.
//!
//! The client chooses the name, because nodes that chose would split their votes. It makes one
//! attempt at a time, and finishes it before it takes a lease that was handed over.

use std::sync::Arc;

use rand::RngExt as _;

use super::attempt::Acquisition;
use super::errors::{holds_data, most_telling, timed_out};
use super::guard::Guard;
use super::terms::{Patience, Terms};
use super::waiting::wait_for_one;
use crate::error::LockError;
use crate::protocol::alternatives::alternatives;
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
    match terms.patience {
        Patience::Once => try_each(&choices).await,
        Patience::Wait(Some(wait)) if wait.is_zero() => {
            let start = shared.nodes.clock.now();
            let tried = try_each(&choices).await;
            tried.map_err(|last| timed_out(shared, label, start, last))
        }
        Patience::Wait(wait) => wait_for_one(&choices, label, wait).await,
    }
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
