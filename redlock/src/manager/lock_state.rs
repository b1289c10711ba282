//! Combines the responses of all nodes into the state of a lock.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::inspect::{Inspection, NodeInspection, NodeState};
use crate::error::{Cause, NodeError, NodeFailure, join_failures};
use crate::node::Request;
use crate::protocol::lock_value::{holder_id, holder_in_words};
use crate::protocol::quorum::{VoteOutcome, quorum};
use crate::round::WaitUntil;
use crate::round::nodes::Nodes;

/// The state of a lock, as [`Redlock::watch`](crate::Redlock::watch) reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LockState {
    /// One client holds the lock on a quorum of nodes.
    #[non_exhaustive]
    Held {
        /// The [owner](crate::LockRequest::owner), or the raw value if another kind of client set
        /// it. If readers hold the lock, this is `redlock:shared`, and if the value may be
        /// application data, `an unknown client`.
        owner: String,
        /// How long a quorum of nodes will keep the lock, unless it is renewed or released.
        remaining: Duration,
    },
    /// No client holds the lock on a quorum of nodes.
    Free,
    /// The lock could be either held or free, because the answer depends on nodes that gave no
    /// usable response.
    #[non_exhaustive]
    Unknown {
        /// Each of these nodes, with its cause.
        nodes: Vec<NodeFailure>,
    },
}

/// A lock key on one node.
struct HeldKey<'a> {
    holder: &'a [u8],
    remaining: Duration,
}

impl LockState {
    /// Returns the owner, if the lock is known to be held.
    pub fn owner(&self) -> Option<&str> {
        match self {
            Self::Held { owner, .. } => Some(owner),
            Self::Free | Self::Unknown { .. } => None,
        }
    }

    /// Reads the lock on `keys` from all nodes, waiting only for as many responses as it takes to
    /// determine the state. Waits up to `connecting` longer while connections come up.
    pub(super) async fn read(nodes: &Nodes, keys: &Arc<[String]>, connecting: Duration) -> Self {
        let keys = || Arc::clone(keys);
        let round = nodes.start_round(|_| Some(Request::Inspect { keys: keys() }));
        let limit = nodes.limits.node_timeout;
        let snapshot = nodes
            .wait_and_snapshot(&round, WaitUntil::Decided, limit, connecting)
            .await;
        let has_timed_out = snapshot.tally.outcome() == VoteOutcome::Pending;
        match Inspection::from_snapshot(snapshot, nodes).state() {
            Self::Unknown { .. } if !has_timed_out => {
                let snapshot = nodes
                    .wait_and_snapshot(&round, WaitUntil::Complete, limit, connecting)
                    .await;
                Inspection::from_snapshot(snapshot, nodes).state()
            }
            state => state,
        }
    }
}

impl Inspection {
    /// Combines the nodes' responses into a single state, as [`watch`](crate::Redlock::watch) and
    /// [`list`](crate::Redlock::list) do. The state is unknown if the nodes that failed could
    /// complete a quorum.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// assert_eq!(redlock.inspect("leader").await.state(), redlock::LockState::Free);
    /// # Ok(()) }
    /// ```
    pub fn state(&self) -> LockState {
        let mut entries = Vec::new();
        let mut failures = Vec::new();
        for node in &self.nodes {
            match HeldKey::from_inspection(node) {
                Ok(entry) => entries.extend(entry),
                Err(failure) => failures.push(failure),
            }
        }
        // Sort the keys by remaining time, longest first. The holder's entry at index `quorum - 1`
        // then says how long a quorum keeps the lock.
        entries.sort_by_key(|entry| std::cmp::Reverse(entry.remaining));
        let groups = entries.iter().map(|entry| -> Vec<_> {
            let same = entries.iter().filter(|other| other.holder == entry.holder);
            same.collect()
        });
        let largest = groups.max_by_key(Vec::len).unwrap_or_default();
        let quorum = quorum(self.nodes.len());
        let may_be_held = largest.len() + failures.len() >= quorum;
        match largest.get(quorum - 1) {
            Some(entry) => LockState::Held {
                owner: self.owner_unless_data(entry.holder),
                remaining: entry.remaining,
            },
            None if self.has_quorum_without(failures.len()) && !may_be_held => LockState::Free,
            None => LockState::Unknown { nodes: failures },
        }
    }
}

impl<'a> HeldKey<'a> {
    /// Returns the lease on `node`, if it has one.
    fn from_inspection(node: &'a NodeInspection) -> Result<Option<Self>, NodeFailure> {
        match &node.state {
            NodeState::Free => Ok(None),
            NodeState::Error(failure) => Err(failure.clone()),
            NodeState::Held {
                value,
                remaining: Some(remaining),
                ..
            } => Ok(Some(Self {
                holder: holder_id(value),
                remaining: *remaining,
            })),
            // Report a key that never expires as a failure, without its value, because it may be an
            // application's data.
            NodeState::Held { .. } => {
                let detail = "the key never expires, so it is not a lease";
                let error = NodeError::new(Cause::WrongType, detail);
                Err(NodeFailure::new(&node.node, &error))
            }
        }
    }
}

impl fmt::Display for LockState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Held { owner, .. } => write!(f, "held by {}", holder_in_words(owner)),
            Self::Free => f.write_str("free"),
            Self::Unknown { nodes } => write!(f, "unknown: {}", join_failures(nodes)),
        }
    }
}
