//! The restart guard on servers with hash slots.
//!
//! The script enforces it for each shard (see `shard.lua`). The client only tells the script how
//! long the guard is, and keeps the results of its checks in order to report them.

use std::sync::Arc;
use std::time::Duration;

use crate::error::{Cause, NodeError};

/// What the script needs to know about a client's restart guard.
#[cfg(feature = "redis")]
#[derive(Clone, Copy, Debug)]
pub(crate) struct ShardGuard {
    pub(crate) length: Duration,
    /// The length that a check stores for the other clients. An observer must not prolong theirs.
    pub(crate) announced_length: Duration,
    /// Whether only a restart starts the guard.
    pub(crate) ignores_lost_keys: bool,
}

/// What a check has found on a node's shards.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShardReport {
    /// Why shards grant no locks, with one error for each such shard.
    pub(crate) refusals: Vec<NodeError>,
    /// Whether some shard has not responded to the check.
    pub(crate) is_incomplete: bool,
    /// What an operator should change.
    pub(crate) warnings: Arc<[String]>,
    /// The script's name for the server, if the node is a single one.
    pub(crate) run_id: Option<Arc<[u8]>>,
}

impl ShardReport {
    /// Returns the refusal that lasts longest, now that the report has this `age`.
    pub(super) fn longest_refusal(&self, age: Duration) -> Option<NodeError> {
        let length = |refusal: &&NodeError| match refusal.cause() {
            Cause::Quarantined { remaining } => *remaining,
            _ => Duration::MAX,
        };
        let longest = self.refusals.iter().max_by_key(length)?;
        let Cause::Quarantined { remaining } = longest.cause() else {
            return Some(longest.clone());
        };
        let remaining = remaining.checked_sub(age)?;
        let error = NodeError::unsent(Cause::Quarantined { remaining }, longest.detail());
        Some(error.with_kind(longest.kind()))
    }
}
