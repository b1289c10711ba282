//! Finds out which of the names that `redlock run` wants are held, and whether an enclosing
//! `redlock run` holds them.

use std::time::Duration;

use futures_util::future::join_all;
use redlock::internals::holder_in_words;
use redlock::{Cause, LockState, Redlock, Resource};
use serde_json::json;

use crate::output::{self, FatalError};
use crate::run::environment::names_locked_by_outer_runs;
use crate::run::target::LockTarget;

/// Returns the end of a message about a held lock, if an outer run has locked one of the names of
/// `target`. That run need not be the holder, because it may use other nodes or another key prefix.
pub(crate) fn outer_run_hint(target: &LockTarget<'_>) -> Option<String> {
    let outer = names_locked_by_outer_runs()?;
    let choices = target.alternative_resources();
    let mut names = choices.iter().flat_map(Resource::names);
    let name = names.find(|name| outer.lines().any(|line| line == *name))?;
    Some(format!(
        "; an outer `redlock run` has locked `{name}` too and may be the holder, because locks are \
         not reentrant"
    ))
}

/// Returns the names that prevented locking `target`. If it has several names, only those that are
/// currently held are returned. The result is empty for slots.
pub(crate) async fn blocking_names(redlock: &Redlock, target: &LockTarget<'_>) -> Vec<String> {
    match &target.alternative_resources()[..] {
        _ if matches!(target, LockTarget::Slots { .. }) => Vec::new(),
        [several] if several.names().len() > 1 => {
            read_blocking_names(redlock, target, several).await
        }
        choices => choices.iter().flat_map(Resource::names).cloned().collect(),
    }
}

/// Reads the state of each name in `resource`, and returns those that block `target`.
async fn read_blocking_names(
    redlock: &Redlock,
    target: &LockTarget<'_>,
    resource: &Resource,
) -> Vec<String> {
    // Unlike an inspection, a watch does not wait for a node that hangs.
    let is_blocking = async |name: &String| match redlock.watch(name).changed().await {
        LockState::Held { owner, .. } => !may_share(target, &owner),
        LockState::Unknown { nodes, .. } => nodes.iter().any(|node| node.cause == Cause::WrongType),
        _ => false,
    };
    let names = resource.names();
    let findings = names
        .iter()
        .zip(join_all(names.iter().map(is_blocking)).await);
    let held = findings.filter(|(_, is_held)| *is_held);
    held.map(|(name, _)| name.clone()).collect()
}

fn may_share(target: &LockTarget<'_>, owner: &str) -> bool {
    owner == "redlock:shared" && matches!(target, LockTarget::Shared(_))
}

/// A client that keeps a run from its lock.
pub(crate) struct Holder {
    name: String,
    owner: String,
    remaining: Duration,
}

impl Holder {
    /// Returns the error for a run that does not wait for this holder any longer.
    pub(crate) async fn into_error(self, redlock: &Redlock, target: &LockTarget<'_>) -> FatalError {
        let message = format!(
            "`{}` is held by {}{}",
            self.name,
            holder_in_words(&self.owner),
            outer_run_hint(target).unwrap_or_default()
        );
        FatalError::contended(message)
            .with_detail("retry_after_ms", json!(output::millis(self.remaining)))
            .with_detail("holder", json!(self.owner))
            .with_detail("held", json!(blocking_names(redlock, target).await))
    }
}

/// Returns a holder if the lock is held, or every slot is. This only reads, so it also works on
/// nodes that do not vote.
pub(crate) async fn find_holder(redlock: &Redlock, target: &LockTarget<'_>) -> Option<Holder> {
    let holder_of_name = async |name: &String| {
        let inspection = redlock.inspect(name).await;
        let LockState::Held {
            owner, remaining, ..
        } = inspection.state()
        else {
            return None;
        };
        let is_blocking = !inspection.is_blocked_by_data() && !may_share(target, &owner);
        is_blocking.then(|| Holder {
            name: name.clone(),
            owner,
            remaining,
        })
    };
    let holder_of_choice = async |choice: &Resource| {
        let holders = join_all(choice.names().iter().map(holder_of_name)).await;
        holders.into_iter().flatten().next()
    };
    let choices = target.alternative_resources();
    let holders = join_all(choices.iter().map(holder_of_choice)).await;
    let holders: Option<Vec<_>> = holders.into_iter().collect();
    holders?.into_iter().min_by_key(|holder| holder.remaining)
}
