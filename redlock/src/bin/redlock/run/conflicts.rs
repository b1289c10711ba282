//! Finds out which of the names that `redlock run` wants are held, and whether an enclosing
//! `redlock run` holds them.

use std::env;

use futures_util::future::join_all;
use redlock::{Cause, LockState, Redlock, Resource};

use crate::output;
use crate::run::target::LockTarget;

/// The environment variable that lists the names locked by the nearest enclosing run.
pub(crate) const RESOURCE_VAR: &str = "REDLOCK_RESOURCE";
/// The environment variable that lists the names locked by all other enclosing runs.
pub(crate) const OUTER_RESOURCE_VAR: &str = "REDLOCK_OUTER_RESOURCE";

/// Returns the names that outer runs have locked, one on each line. `None` if this run is not
/// nested.
pub(crate) fn names_locked_by_outer_runs() -> Option<String> {
    let nearest = env::var(RESOURCE_VAR).ok()?;
    Some(match env::var(OUTER_RESOURCE_VAR) {
        Ok(others) => format!("{others}\n{nearest}"),
        Err(_) => nearest,
    })
}

/// Returns the end of a message about a held lock, if an outer run has locked one of the names of
/// `target`. That run need not be the holder, because it may use other nodes or another key prefix.
pub(crate) fn outer_run_hint(target: &LockTarget<'_>) -> Option<String> {
    let outer = names_locked_by_outer_runs()?;
    let choices = target.alternative_resources();
    let mut names = choices.iter().flat_map(Resource::names);
    let name = names.find(|name| outer.lines().any(|line| line == *name))?;
    Some(format!(
        "; an outer `redlock run` has locked `{}` too and may be the holder, because locks are not \
         reentrant",
        output::escape_name(name)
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
    let may_share =
        |owner: &str| owner == "redlock:shared" && matches!(target, LockTarget::Shared(_));
    // Unlike an inspection, a watch does not wait for a node that hangs.
    let is_blocking = async |name: &String| match redlock.watch(name).changed().await {
        LockState::Held { owner, .. } => !may_share(&owner),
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
