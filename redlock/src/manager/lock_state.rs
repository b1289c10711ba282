//! The state of a lock, as the answers of all nodes show it together.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::error::{Cause, NodeError, NodeFailure};
use crate::node::{KeyState, Reply, Request};
use crate::protocol::quorum::Outcome;
use crate::protocol::resource::{holder, owner_of};
use crate::round::nodes::Nodes;
use crate::round::{Until, Verdict};

/// The state of a lock, as [`Redlock::watch`](crate::Redlock::watch) reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LockState {
    /// One client has the lock on a quorum of nodes.
    #[non_exhaustive]
    Held {
        /// The [owner](crate::LockRequest::owner), or the value if another kind of client has set
        /// it. For the readers of a shared lock it is `redlock:shared`.
        owner: String,
        /// How long a quorum of nodes keeps the lock, unless it is renewed or released.
        remaining: Duration,
    },
    /// No client has the lock on a quorum of nodes.
    Free,
    /// The lock may be held or free: that depends on nodes which gave no usable answer.
    #[non_exhaustive]
    Unknown {
        /// Each of these nodes, with its cause.
        nodes: Vec<NodeFailure>,
    },
}

/// A lock key on one node.
struct Entry {
    holder: Vec<u8>,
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

    /// Asks all nodes for the lock on `keys`. Does not wait for more answers than the state needs.
    /// Waits up to `connecting` longer while connections come up.
    pub(super) async fn read(nodes: &Nodes, keys: &Arc<[String]>, connecting: Duration) -> Self {
        let keys = || Arc::clone(keys);
        let round = nodes.ask(|_| Some(Request::Inspect { keys: keys() }));
        let limit = nodes.limits.node_timeout;
        let verdict = nodes.wait(&round, Until::Decided, limit, connecting).await;
        let has_timed_out = verdict.tally.outcome() == Outcome::Pending;
        match Self::of(verdict, nodes) {
            Self::Unknown { .. } if !has_timed_out => {
                let verdict = nodes.wait(&round, Until::Complete, limit, connecting).await;
                Self::of(verdict, nodes)
            }
            state => state,
        }
    }

    fn of(verdict: Verdict, nodes: &Nodes) -> Self {
        let (mut entries, mut failures) = (Vec::new(), Vec::new());
        for (node, reply) in verdict.replies(nodes) {
            match reply.and_then(|reply| Entry::of(node, reply)) {
                Ok(entry) => entries.extend(entry),
                Err(failure) => failures.push(failure),
            }
        }
        // The longest first: a quorum is gone with the entry that completes it.
        entries.sort_by_key(|entry| std::cmp::Reverse(entry.remaining));
        let groups = entries.iter().map(|entry| -> Vec<_> {
            let same = entries.iter().filter(|other| other.holder == entry.holder);
            same.collect()
        });
        let largest = groups.max_by_key(Vec::len).unwrap_or_default();
        let has_quorum = nodes.len() - failures.len() >= nodes.quorum();
        let may_be_held = largest.len() + failures.len() >= nodes.quorum();
        match largest.get(nodes.quorum() - 1) {
            Some(entry) => Self::Held {
                owner: owner_of(&entry.holder),
                remaining: entry.remaining,
            },
            None if has_quorum && !may_be_held => Self::Free,
            None => Self::Unknown { nodes: failures },
        }
    }
}

impl Entry {
    /// Reads the reply of `node`. Of several keys, the first held one counts.
    fn of(node: &str, reply: Reply) -> Result<Option<Self>, NodeFailure> {
        let Reply::Keys(keys) = reply else {
            return Err(NodeFailure::unexpected(node, &reply));
        };
        match keys.into_iter().find(|key| *key != KeyState::Free) {
            None | Some(KeyState::Free) => Ok(None),
            Some(KeyState::Held {
                value,
                remaining: Some(remaining),
            }) => Ok(Some(Self {
                holder: holder(&value).to_vec(),
                remaining,
            })),
            // The value may be the data of an application, so it is not shown.
            Some(KeyState::Held { .. }) => {
                let detail = "the key never expires, so it is no lease";
                let error = NodeError::new(Cause::WrongType, detail);
                Err(NodeFailure::new(node, &error))
            }
        }
    }
}

impl fmt::Display for LockState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Held { owner, .. } => write!(f, "held by {owner}"),
            Self::Free => f.write_str("free"),
            Self::Unknown { nodes } => write!(f, "unknown: {}", crate::error::list(nodes)),
        }
    }
}
