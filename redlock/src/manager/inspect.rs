//! Shows the holder of a resource on each node, without acquiring it.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::Redlock;
use crate::background::with_timers;
use crate::error::{Cause, LockError, NodeError, NodeFailure};
use crate::node::{KeyState, Reply, Request};
use crate::protocol::limits::CONNECT_GRACE_PERIOD;
use crate::protocol::lock_value::{
    HIDDEN_OWNER, SHARED_LOCK_PREFIX, holder_id, may_be_data, owner_of,
};
use crate::protocol::quorum::{quorum, value_on_quorum};
use crate::protocol::resource::Resource;
use crate::round::nodes::Nodes;
use crate::round::{RoundSnapshot, WaitUntil};

/// The state of a resource on every node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Inspection {
    /// One entry per node, in the configured order.
    pub nodes: Vec<NodeInspection>,
}

/// The state of a resource on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeInspection {
    /// The node's name, which is its URL without the user name and password.
    pub node: String,
    /// The node's response.
    pub state: NodeState,
}

/// A node's response to an inspection.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NodeState {
    /// None of the resource's keys is held.
    Free,
    /// A key is held. If the resource has several keys, this describes the first one that is held.
    #[non_exhaustive]
    Held {
        /// The holder's value. Values written by this crate start with the owner label, but other
        /// clients may write any bytes. For a shared lock, the value is `redlock:shared` followed
        /// by two lines for each reader.
        value: Vec<u8>,
        /// The key's remaining time to live, or `None` if it never expires.
        remaining: Option<Duration>,
        /// Whether the key may be application data, because it never expires, or outlives
        /// `max_ttl` and was not set by this crate. Messages do not show such a value.
        may_be_data: bool,
    },
    /// The node failed.
    Error(NodeFailure),
}

impl Inspection {
    /// Returns the [owner](crate::Builder::owner) whose value is on a quorum of nodes, or the raw
    /// value if another kind of client set it. A value that may be application data is reported as
    /// `an unknown client`.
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
        self.value().map(|value| self.owner_unless_data(value))
    }

    /// Returns the owner to show for the `value` that is on a quorum of nodes.
    pub(super) fn owner_unless_data(&self, value: &[u8]) -> String {
        if self.is_blocked_by_data() {
            HIDDEN_OWNER.to_owned()
        } else {
            owner_of(value)
        }
    }

    /// Builds an inspection from the replies to [`Request::Inspect`].
    pub(super) fn from_snapshot(snapshot: RoundSnapshot, nodes: &Nodes) -> Self {
        let inspect = |(node, reply): (&str, _)| {
            let state = match reply {
                Ok(Reply::Keys(keys)) => keys
                    .into_iter()
                    .find_map(|key| node_state_if_held(key, nodes.configured_max_ttl))
                    .unwrap_or(NodeState::Free),
                Ok(other) => NodeState::Error(NodeFailure::unexpected(node, &other)),
                Err(failure) => NodeState::Error(failure),
            };
            NodeInspection {
                node: node.to_owned(),
                state,
            }
        };
        Self {
            nodes: snapshot.replies(nodes).map(inspect).collect(),
        }
    }
}

// Hide these methods from the documentation, because they exist for the `redlock` command.
#[doc(hidden)]
impl Inspection {
    /// Returns the value that is on a quorum of nodes.
    pub fn value(&self) -> Option<&[u8]> {
        let values = self.nodes.iter().filter_map(|node| node.state.value());
        value_on_quorum(values, self.nodes.len())
    }

    /// Returns the nodes that failed.
    pub fn failures(&self) -> Vec<NodeFailure> {
        let failure = |node: &NodeInspection| match &node.state {
            NodeState::Error(failure) => Some(failure.clone()),
            NodeState::Free | NodeState::Held { .. } => None,
        };
        self.nodes.iter().filter_map(failure).collect()
    }

    /// Whether a quorum of nodes has responded.
    pub fn has_quorum(&self) -> bool {
        self.has_quorum_without(self.failures().len())
    }

    /// Whether keys that may be application data leave too few nodes for a quorum.
    pub fn is_blocked_by_data(&self) -> bool {
        let data = self.nodes.iter().filter(|node| node.state.is_data());
        !self.has_quorum_without(data.count())
    }

    /// Whether keys that never expire make a quorum impossible.
    pub fn is_blocked_forever(&self) -> bool {
        let is_lasting = |node: &&NodeInspection| {
            matches!(
                node.state,
                NodeState::Held {
                    remaining: None,
                    ..
                }
            )
        };
        !self.has_quorum_without(self.nodes.iter().filter(is_lasting).count())
    }

    /// Whether the remaining nodes still form a quorum if `missing` nodes are left out.
    pub fn has_quorum_without(&self, missing: usize) -> bool {
        self.nodes.len() >= quorum(self.nodes.len()) + missing
    }
}

impl NodeState {
    /// Returns the holder's value if a key is held. For a shared lock, this is `redlock:shared`
    /// whoever the readers are.
    pub fn value(&self) -> Option<&[u8]> {
        match self {
            Self::Held { value, .. } => Some(holder_id(value)),
            Self::Free | Self::Error(_) => None,
        }
    }

    /// Whether the key may be application data.
    #[doc(hidden)]
    pub fn is_data(&self) -> bool {
        matches!(
            self,
            Self::Held {
                may_be_data: true,
                ..
            }
        )
    }

    /// Returns the owner of each reader, if this is a shared lock.
    #[doc(hidden)]
    pub fn readers(&self) -> Vec<String> {
        let leases = self.reader_leases().into_iter();
        leases.map(|(value, _)| owner_of(value)).collect()
    }

    /// Returns the value and the remaining time of each reader, if this is a shared lock.
    pub(super) fn reader_leases(&self) -> Vec<(&[u8], Duration)> {
        match self {
            Self::Held {
                value,
                remaining: Some(remaining),
                ..
            } if holder_id(value) == SHARED_LOCK_PREFIX.as_bytes() => {
                parse_reader_leases(value, *remaining)
            }
            _ => Vec::new(),
        }
    }
}

impl Redlock {
    /// Reports who holds `resource` on each node, without acquiring it. It waits up to the node
    /// timeout for all the responses, and up to two seconds longer while connections are being
    /// established.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let inspection = redlock.inspect("order:42").await;
    /// println!("{inspection}");
    /// # Ok(()) }
    /// ```
    ///
    /// A node that fails is listed with its error. If the resource is invalid, no request is sent
    /// and every node is listed with that error.
    pub async fn inspect(&self, resource: impl Into<Resource>) -> Inspection {
        let nodes = &self.shared.nodes;
        let keys = match resource.into().validated_lock_keys(&self.shared.prefix) {
            Ok(keys) => keys,
            Err(invalid) => {
                let error =
                    NodeError::unsent(Cause::InvalidResource, LockError::from(invalid).to_string());
                let failed = |node: &str| {
                    let state = NodeState::Error(NodeFailure::new(node, &error));
                    NodeInspection {
                        node: node.to_owned(),
                        state,
                    }
                };
                return Inspection {
                    nodes: nodes.names().map(failed).collect(),
                };
            }
        };
        let round = nodes.start_round(|_| {
            Some(Request::Inspect {
                keys: Arc::clone(&keys),
            })
        });
        let snapshot = with_timers(nodes.wait_and_snapshot(
            &round,
            WaitUntil::Complete,
            nodes.limits.node_timeout,
            CONNECT_GRACE_PERIOD,
        ))
        .await;
        Inspection::from_snapshot(snapshot, nodes)
    }
}

/// Returns the unexpired readers in a shared lock's `value`, given the time `remaining` on its key.
/// After the first line, the value has two lines per reader: the reader's own value, and how many
/// milliseconds earlier than the key it expires.
fn parse_reader_leases<'a>(value: &'a [u8], remaining: Duration) -> Vec<(&'a [u8], Duration)> {
    let lines: Vec<_> = value.split(|byte| *byte == b'\n').skip(1).collect();
    let lease = |[value, early]: &[&'a [u8]; 2]| {
        let early = str::from_utf8(early).ok()?.parse().ok()?;
        let left = remaining.saturating_sub(Duration::from_millis(early));
        (!left.is_zero()).then_some((*value, left))
    };
    let (readers, _) = lines.as_chunks();
    readers.iter().filter_map(lease).collect()
}

fn node_state_if_held(key: KeyState, max_ttl: Duration) -> Option<NodeState> {
    match key {
        KeyState::Free => None,
        KeyState::Held { value, remaining } => Some(NodeState::Held {
            may_be_data: may_be_data(&value, remaining, max_ttl),
            value,
            remaining,
        }),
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
        let node = &self.node;
        match &self.state {
            NodeState::Free => write!(f, "{node}: free"),
            NodeState::Error(failure) => failure.fmt(f),
            // Do not show the value in these two cases, because it may be an application's data.
            NodeState::Held {
                remaining: None, ..
            } => write!(f, "{node}: the key never expires, so it is not a lease"),
            NodeState::Held {
                remaining: Some(remaining),
                may_be_data: true,
                ..
            } => write!(
                f,
                "{node}: the key expires in {remaining:?}, and may be data"
            ),
            NodeState::Held {
                value,
                remaining: Some(remaining),
                ..
            } => {
                let holder = match self.state.readers().len() {
                    0 => value.escape_ascii().to_string(),
                    1 => "1 reader".to_owned(),
                    readers => format!("{readers} readers"),
                };
                write!(f, "{node}: held by {holder}; lease ends in {remaining:?}")
            }
        }
    }
}
