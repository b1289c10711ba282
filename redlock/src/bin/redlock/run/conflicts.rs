//! Finds out which of the names that `redlock run` wants are held, and whether an enclosing
//! `redlock run` holds them.

use std::env;

use futures_util::future::join_all;
use redlock::{Cause, LockState, Redlock, Resource};

use crate::output::{self, Output};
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

/// Warns if an outer run holds the lock that this run needs, so that this run cannot acquire it
/// until the outer one ends.
pub(crate) async fn warn_if_outer_run_holds_lock(
    redlock: &Redlock,
    target: &LockTarget<'_>,
    output: Output,
) {
    let Some(outer) = names_locked_by_outer_runs() else {
        return;
    };
    let is_outer = |name: &&String| outer.lines().any(|line| line == *name);
    let mut blocked = Vec::new();
    for choice in target.alternative_resources() {
        // Ask the nodes too, because the outer run may use other nodes or another key prefix.
        let names: Resource = choice.names().iter().filter(is_outer).collect();
        let held = read_blocking_names(redlock, target, &names).await;
        if held.is_empty() {
            return;
        }
        blocked.extend(held);
    }
    output.warn(&outer_run_warning(&blocked, ""));
}

/// Returns the names of a shared `target` that an outer run has locked too.
pub(crate) fn names_shared_with_outer_runs(target: &LockTarget<'_>) -> Vec<String> {
    let (LockTarget::Shared(names), Some(outer)) = (target, names_locked_by_outer_runs()) else {
        return Vec::new();
    };
    let shared = outer.lines().filter(|name| names.contains(name));
    shared.map(str::to_owned).collect()
}

/// Warns if a writer blocks the `shared` names but holds none of them, which means that it is
/// waiting for the outer run.
pub(crate) async fn warn_if_writer_waits_for_outer_run(
    redlock: &Redlock,
    target: &LockTarget<'_>,
    shared: &[String],
    output: Output,
) {
    // Try these names alone, because the writer may want another name of `target`.
    let names = Resource::from_iter(shared);
    let attempt = redlock.try_lock_shared(&names).await;
    let is_blocked = attempt.is_err_and(|error| error.is_contended());
    if is_blocked
        && read_blocking_names(redlock, target, &names)
            .await
            .is_empty()
    {
        output.warn(&outer_run_warning(shared, " while a writer waits"));
    }
}

fn outer_run_warning(names: &[String], when: &str) -> String {
    format!(
        "the outer `redlock run` holds `{}`, and locks are not reentrant, so this run cannot \
         acquire it{when}; lock each name only once",
        output::escape_name(&names.join(", "))
    )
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
