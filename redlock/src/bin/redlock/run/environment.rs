//! The environment variables that `redlock run` gives its command.

use std::env;

use redlock::Guard;

use crate::output::FatalError;
use crate::run::target::LockTarget;

/// The variable that lists the names locked by the nearest enclosing run.
const RESOURCE_VAR: &str = "REDLOCK_RESOURCE";
/// The variable that lists the names locked by all other enclosing runs.
const OUTER_RESOURCE_VAR: &str = "REDLOCK_OUTER_RESOURCE";

/// Linux starts no program with a longer variable. The limit includes its name, the `=` and a
/// closing zero.
const MAX_VARIABLE_BYTES: usize = if cfg!(target_os = "linux") {
    128 * 1024
} else {
    usize::MAX
};

/// Returns the command's variables. A value of `None` removes one that an outer run may have set.
pub(crate) fn of_job(
    target: &LockTarget<'_>,
    guard: &Guard,
) -> [(&'static str, Option<String>); 4] {
    // These names only improve a message, so the command must not fail because of them.
    let outer_names = names_locked_by_outer_runs()
        .filter(|names| names.len() <= max_value_bytes(OUTER_RESOURCE_VAR));
    let slot = target.held_slot_number(guard);
    [
        ("REDLOCK_FENCE", Some(guard.fence().to_string())),
        (RESOURCE_VAR, Some(target.locked_names(guard).join("\n"))),
        (OUTER_RESOURCE_VAR, outer_names),
        ("REDLOCK_SLOT", slot.map(|slot| slot.to_string())),
    ]
}

/// Fails if the command could not be started with these `names` in its environment.
pub(crate) fn check_names_fit(names: &[&str]) -> Result<(), FatalError> {
    let (length, limit) = (names.join("\n").len(), max_value_bytes(RESOURCE_VAR));
    if length <= limit {
        return Ok(());
    }
    Err(FatalError::usage(format!(
        "the names take {length} bytes in {RESOURCE_VAR}, but the system allows {limit}; use fewer \
         or shorter names, or move their common start to --key-prefix"
    )))
}

fn max_value_bytes(variable: &str) -> usize {
    MAX_VARIABLE_BYTES - variable.len() - 2
}

/// Returns the names that outer runs have locked, one on each line. `None` if this run is not
/// nested.
pub(crate) fn names_locked_by_outer_runs() -> Option<String> {
    let nearest = env::var(RESOURCE_VAR).ok()?;
    Some(match env::var(OUTER_RESOURCE_VAR) {
        Ok(others) => format!("{others}\n{nearest}"),
        Err(_) => nearest,
    })
}
