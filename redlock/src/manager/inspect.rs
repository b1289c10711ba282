//! Shows the holder of a resource on each node, without acquiring it.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::Redlock;
use crate::error::{Cause, LockError, NodeError, NodeFailure};
use crate::node::{KeyState, Reply, Request};
use crate::protocol::quorum::on_quorum;
use crate::protocol::resource::{Resource, holder, owner_of};
use crate::round::Until;
use crate::round::nodes::CONNECTING;

/// The state of a resource on every node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Inspection {
    /// One entry per node, in the order of the configuration.
    pub nodes: Vec<NodeInspection>,
}

/// The state of a resource on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeInspection {
    /// The node's name: its URL without user and password.
    pub node: String,
    /// The node's answer.
    pub state: NodeState,
}

/// A node's answer to an inspection.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NodeState {
    /// None of the resource's keys is held.
    Free,
    /// A key is held. Of several keys, this is the first held one.
    #[non_exhaustive]
    Held {
        /// The holder's value. This crate's values start with the owner label; other clients may write any bytes. The
        /// value of a shared lock is `redlock:shared`, with a line for each reader.
        value: Vec<u8>,
        /// The key's remaining time to live; `None` if it never expires.
        remaining: Option<Duration>,
    },
    /// The node failed.
    Error(NodeFailure),
}

impl Inspection {
    /// Returns the holder: the [owner](crate::Builder::owner) of the value that is on a quorum of nodes, or the value
    /// itself if another kind of client has set it.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # use redlock::{Redlock, SimNode};
    /// // Each candidate uses its address as owner, so that followers find the leader.
    /// let redlock = Redlock::builder().node(SimNode::new("a")).owner("10.0.0.7:8080").build()?;
    /// assert_eq!(redlock.inspect("leader").await.holder(), None);
    ///
    /// let leading = redlock.lock("leader").await?;
    /// assert_eq!(redlock.inspect("leader").await.holder().as_deref(), Some("10.0.0.7:8080"));
    /// # leading.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn holder(&self) -> Option<String> {
        on_quorum(
            self.nodes.iter().filter_map(|node| node.state.value()),
            self.nodes.len(),
        )
        .map(owner_of)
    }
}

impl NodeState {
    /// Returns the holder's value, if a key is held. For all readers it is `redlock:shared`.
    pub fn value(&self) -> Option<&[u8]> {
        match self {
            Self::Held { value, .. } => Some(holder(value)),
            Self::Free | Self::Error(_) => None,
        }
    }
}

impl Redlock {
    /// Returns the holder of `resource` on each node, without acquiring it. Waits for all answers, at most the node
    /// timeout, and up to two seconds longer while connections come up.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let inspection = redlock.inspect("order:42").await;
    /// println!("{inspection}");
    /// # Ok(()) }
    /// ```
    ///
    /// A node that fails is listed with its error. An invalid resource is an error of every node, without I/O.
    pub async fn inspect(&self, resource: impl Into<Resource>) -> Inspection {
        let (shared, nodes) = (&self.shared, &self.shared.nodes);
        let keys = match resource.into().keys(&shared.prefix) {
            Ok(keys) => keys,
            Err(invalid) => {
                let error =
                    NodeError::unsent(Cause::InvalidResource, LockError::from(invalid).to_string());
                let refused = |node: &str| {
                    let state = NodeState::Error(NodeFailure::new(node, &error));
                    NodeInspection {
                        node: node.to_owned(),
                        state,
                    }
                };
                return Inspection {
                    nodes: nodes.names().map(refused).collect(),
                };
            }
        };
        let round = nodes.ask(|_| {
            Some(Request::Inspect {
                keys: Arc::clone(&keys),
            })
        });
        let verdict = nodes
            .wait(
                &round,
                Until::Complete,
                nodes.limits.node_timeout,
                CONNECTING,
            )
            .await;
        let state = |(node, reply): (&str, _)| {
            let state = match reply {
                Ok(Reply::Keys(keys)) => keys.into_iter().find_map(held).unwrap_or(NodeState::Free),
                Ok(other) => NodeState::Error(NodeFailure::unexpected(node, &other)),
                Err(failure) => NodeState::Error(failure),
            };
            NodeInspection {
                node: node.to_owned(),
                state,
            }
        };
        Inspection {
            nodes: verdict.replies(nodes).map(state).collect(),
        }
    }
}

fn held(key: KeyState) -> Option<NodeState> {
    match key {
        KeyState::Free => None,
        KeyState::Held { value, remaining } => Some(NodeState::Held { value, remaining }),
    }
}

impl fmt::Display for Inspection {
    /// Writes one line per node.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, node) in self.nodes.iter().enumerate() {
            let newline = if index == 0 { "" } else { "\n" };
            write!(f, "{newline}{node}")?;
        }
        Ok(())
    }
}

impl fmt::Display for NodeInspection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (value, remaining) = match &self.state {
            NodeState::Free => return write!(f, "{}: free", self.node),
            NodeState::Error(failure) => return failure.fmt(f),
            NodeState::Held { value, remaining } => (value.escape_ascii(), remaining),
        };
        match remaining {
            Some(remaining) => write!(f, "{}: held by {value} for {remaining:?}", self.node),
            // The value may be the data of an application.
            None => write!(f, "{}: a key that never expires, so no lease", self.node),
        }
    }
}
