//! The marker, a key that changes whenever a node may have lost keys. A change starts the restart
//! guard.
//!
//! The script owns the marker (see `lock.lua`). The client only has it checked, remembers its
//! value, and sends that value with every request that can set a lock key. proofs.md has the rules,
//! under "Why lost keys are safe". On a server with hash slots, the script also finds the marker
//! and enforces the guard, so the client only keeps [its report](super::shards).

use std::sync::Arc;
use std::time::Duration;

use crate::clock::Moment;
use crate::error::{FailureKind, NodeError};
use crate::failpoint::planted;
use crate::node::ShardReport;

/// How often a busy connection has the script compare all facts, which costs the server more than a
/// lock does. A waiting client polls less often than this, so it compares them in every call.
pub(super) const FACT_COMPARISON_INTERVAL: Duration = Duration::from_millis(5);

const FORBIDDEN_KEY_WARNING: &str = "the key redlock:fence:marker:… is not permitted, so a flush, \
    an eviction or a failover can give a lock two holders; allow `~redlock:*`";
const SLOTS_WARNING: &str = "the node has hash slots, and scripts cannot reach its marker, so a \
    flush, an eviction or a failover can give a lock two holders";
pub(super) const NO_FACTS_WARNING: &str = "INFO is not permitted in scripts, so an eviction, a failover or a \
    restart from a snapshot can give a lock two holders";

/// A node's marker, as a check has found or written it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Marker {
    pub(crate) value: Arc<[u8]>,
    /// How long the node has certainly kept all its keys.
    pub(crate) age: Duration,
    pub(crate) policy: EvictionPolicy,
}

/// What the script knows about a node's `maxmemory-policy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EvictionPolicy {
    NoEviction,
    MayEvict,
    /// The script may not run `INFO`, so it cannot read any facts.
    Unknown,
}

/// The marker that a call expects. If the node has another one, the call does not run.
pub(crate) struct ExpectedMarker {
    pub(crate) value: Arc<[u8]>,
    pub(crate) comparison: Comparison,
}

/// What the script compares with the expected marker.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Comparison {
    /// The marker on the node.
    Value,
    /// Also the number of evicted keys.
    Evictions,
    /// Also the other facts. Behind a proxy, even `run_id` can change on an open connection.
    Facts,
}

/// What a client knows about one node's marker. It outlives the node's connections.
#[derive(Default)]
pub(crate) struct MarkerState {
    /// The result of the last check that succeeded, on a server without hash slots.
    known: Option<Marker>,
    /// The same on a node with hash slots, and when it arrived.
    shards: Option<(ShardReport, Moment)>,
    /// Why the latest check failed. The node does not vote until a check succeeds.
    failure: Option<NodeError>,
    /// Why the marker cannot reveal every loss of keys, or why the node votes without one.
    warnings: Option<Arc<[String]>>,
    facts_compared_at: Option<Moment>,
}

impl MarkerState {
    /// Records what a check has found on a node with hash slots.
    pub(crate) fn record_shards(&mut self, report: ShardReport, now: Moment) {
        *self = Self {
            warnings: Some(Arc::clone(&report.warnings)),
            shards: Some((report, now)),
            ..Self::default()
        };
    }

    /// Records the marker that a check has found. If it is new to this client, returns the age that
    /// the restart guard may count.
    pub(crate) fn record_marker(&mut self, marker: Marker) -> Option<Duration> {
        // Trust only the age of the first marker. A later one may be old because it comes from
        // another server, or from a backup.
        let age = match &self.known {
            None => Some(marker.age),
            Some(known) if known.value != marker.value => Some(Duration::ZERO),
            Some(_) => None,
        };
        let lacks_facts = marker.policy == EvictionPolicy::Unknown;
        *self = Self {
            known: Some(marker),
            warnings: lacks_facts.then(|| [NO_FACTS_WARNING.to_owned()].into()),
            ..Self::default()
        };
        age
    }

    pub(crate) fn record_failure(&mut self, error: NodeError) {
        let warning = match error.kind() {
            FailureKind::ForbiddenKey => FORBIDDEN_KEY_WARNING,
            FailureKind::WrongSlots => SLOTS_WARNING,
            _ => {
                self.failure = Some(error.into_unsent());
                return;
            }
        };
        *self = Self {
            warnings: Some([warning.to_owned()].into()),
            ..Self::default()
        };
    }

    /// Whether the client has seen a marker on this node, and relies on it.
    pub(crate) fn is_known(&self) -> bool {
        self.known.is_some() || self.shards.is_some()
    }

    /// Returns the value by which the script recognises the marker that the client has last seen.
    pub(crate) fn value(&self) -> Option<Arc<[u8]>> {
        match &self.shards {
            Some((report, _)) => report.run_id.clone(),
            None => Some(Arc::clone(&self.known.as_ref()?.value)),
        }
    }

    /// Whether some shard has not responded to the last check.
    pub(crate) fn has_missed_shard(&self) -> bool {
        self.shards
            .as_ref()
            .is_some_and(|(report, _)| report.is_incomplete)
    }

    /// Returns why some shard grants no locks `now`, according to the last check.
    pub(crate) fn shard_refusal(&self, now: impl FnOnce() -> Moment) -> Option<NodeError> {
        let (report, checked_at) = self.shards.as_ref()?;
        report.longest_refusal(now().since(*checked_at))
    }

    /// Whether the last check found a marker younger than `time`, on a node that may evict keys.
    pub(crate) fn may_have_evicted_within(&self, time: Duration) -> bool {
        let known = self.known.as_ref();
        known.is_some_and(|known| known.policy == EvictionPolicy::MayEvict && known.age < time)
    }

    pub(crate) fn failure(&self) -> Option<&NodeError> {
        self.failure.as_ref()
    }

    /// Returns the marker for a call that is sent `now`.
    pub(crate) fn expect_at(&mut self, now: Moment) -> Option<ExpectedMarker> {
        let known = self.known.as_ref();
        let known = known.filter(|_| !planted("marker-not-carried"))?;
        let is_due = self
            .facts_compared_at
            .is_none_or(|at| now.since(at) >= FACT_COMPARISON_INTERVAL);
        let comparison = match known.policy {
            EvictionPolicy::Unknown => Comparison::Value,
            _ if is_due => Comparison::Facts,
            EvictionPolicy::MayEvict => Comparison::Evictions,
            EvictionPolicy::NoEviction => Comparison::Value,
        };
        if is_due {
            self.facts_compared_at = Some(now);
        }
        Some(ExpectedMarker {
            value: Arc::clone(&known.value),
            comparison,
        })
    }

    pub(crate) fn warnings(&self) -> Option<Arc<[String]>> {
        self.warnings.clone()
    }
}
