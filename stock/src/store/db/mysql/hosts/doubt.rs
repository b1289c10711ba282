//! The reasons why a host that takes writes is not used.

use std::fmt;

/// What an operator does about a host that must not take writes.
pub(super) const DEMOTE: &str = "run `SET GLOBAL read_only = ON` there. Stop it instead if it is a \
    semi-synchronous primary, where that statement would hang";

/// How an operator makes instances trust a host.
const PROMOTE: &str = "stop any replication on this host, and make it read-only for two seconds; \
    the changes that it lacks are then lost";

/// What to do about a host that is not used, while so many hosts take writes. If it is the only
/// one, it may well be the true primary, so the advice does not begin with demoting it.
pub(super) fn advice(primaries: u32) -> String {
    if primaries > 1 {
        format!(
            "If it is a replica or outdated, {DEMOTE}. To use this host instead, stop the other \
             one. Then {PROMOTE}"
        )
    } else {
        format!(
            "If you have stopped the other host because it is outdated, or if it is lost, \
             {PROMOTE}. Otherwise start the primary again. If this host is a replica or outdated, \
             {DEMOTE}"
        )
    }
}

/// Why a host that takes writes is not used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Doubt {
    FormerPrimary,
    /// The host beside which it has taken writes may still take them.
    OtherHostMayWrite,
    /// It was not seen as a replica before it took writes, so it may be a former primary.
    NotPromoted,
    Replicates,
    /// The user may not see whether it replicates.
    MayReplicate,
    MayLackChanges,
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::FormerPrimary => "this instance has left it for another primary",
            Self::OtherHostMayWrite => "the primary may still take writes",
            Self::NotPromoted => "it came up writable, so it may be outdated",
            Self::Replicates => "it still replicates, so it was not promoted",
            Self::MayReplicate => {
                "it may still replicate; the user needs SELECT on \
                 performance_schema.replication_applier_status to see that"
            }
            Self::MayLackChanges => "changes that this instance has seen were not found there",
        })
    }
}
