//! Decides whether a run waits for a restart guard beyond its `--wait`.

use std::time::Duration;

use redlock::internals::CONNECT_GRACE_PERIOD;
use redlock::{Cause, NodeFailure, Redlock};

/// How many restart guards a run sits out. On a full cache, the run's own requests can cause
/// evictions, each of which starts the guard over.
const MAX_GUARDS: u32 = 3;

/// Whether one of the `failures` of an attempt is a restart guard.
pub(crate) fn has_restart_guard(failures: &[NodeFailure]) -> bool {
    let is_guard = |failure: &NodeFailure| matches!(failure.cause, Cause::Quarantined { .. });
    failures.iter().any(is_guard)
}

/// Returns how long a quorum needs to vote again, if one of the `failures` of an attempt is a node
/// that may have lost keys. Returns `None` if the run, which has already `waited`, should give up.
pub(crate) fn wait_for_lost_keys(
    redlock: &Redlock,
    failures: &[NodeFailure],
    waited: Duration,
) -> Option<Duration> {
    if !failures.iter().any(NodeFailure::may_have_lost_keys) {
        return None;
    }
    let left = redlock.votes_after(failures).quorum_in()?;
    // Another application's longer guard is no reason to override this run's `--wait`.
    let length = redlock
        .own_guard_for_lost_keys()
        .filter(|length| left <= *length)?;
    let limit = length
        .saturating_mul(MAX_GUARDS)
        .saturating_add(CONNECT_GRACE_PERIOD);
    (waited.saturating_add(left) <= limit).then_some(left)
}
