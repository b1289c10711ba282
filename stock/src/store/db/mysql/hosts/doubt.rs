//! The reasons why a host that takes writes is not used.

use std::fmt;

/// Tells the operator how to stop a host from taking writes.
pub(super) const DEMOTE_ADVICE: &str = "run `SET GLOBAL read_only = ON` there. Stop it instead if it is a \
    semi-synchronous primary, where that statement would hang";

/// Tells the operator how to make instances trust a host.
const PROMOTE_ADVICE: &str = "stop any replication on this host, and make it read-only for two seconds; \
    any changes that it lacks will be lost";

/// Returns advice about a distrusted host, given how many hosts take writes. If it is the only one,
/// it may well be the true primary, so the advice does not start with demoting it.
pub(super) fn operator_advice(primaries: u32) -> String {
    if primaries > 1 {
        format!(
            "If this host is a replica or is outdated, {DEMOTE_ADVICE}. To use this host instead, stop \
             the other one. Then {PROMOTE_ADVICE}"
        )
    } else {
        format!(
            "If the other host is lost, or you stopped it because it is outdated, {PROMOTE_ADVICE}. \
             Otherwise restart the primary. If this host is a replica or is outdated, {DEMOTE_ADVICE}"
        )
    }
}

/// Why a host that takes writes is not used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DistrustReason {
    FormerPrimary,
    /// Its rival, which took writes at the same time, may still be taking them.
    OtherHostMayWrite,
    /// It was not seen as a replica before it took writes, so it may be a former primary.
    NotPromoted,
    Replicates,
    /// The database user lacks the privilege to see whether the host replicates.
    MayReplicate,
    MayLackChanges,
}

impl fmt::Display for DistrustReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::FormerPrimary => {
                "this instance has already moved from this host to another primary"
            }
            Self::OtherHostMayWrite => "the primary may still take writes",
            Self::NotPromoted => "this host came up writable, so it may be outdated",
            Self::Replicates => "this host is still replicating, so it was not promoted",
            Self::MayReplicate => {
                "this host may still be replicating; to check, the database user needs SELECT on \
                 performance_schema.replication_applier_status"
            }
            Self::MayLackChanges => {
                "changes that this instance has seen were not found on this host"
            }
        })
    }
}
