//! Lock nodes: the trait, its requests and responses, and the nodes that come with this crate.

mod connection;
mod eligibility;
mod floor;
mod info;
mod peers;
mod primary;
#[cfg(feature = "redis")]
pub(crate) mod redis;
mod request;
mod responder;
#[cfg(feature = "sim")]
pub(crate) mod sim;
#[cfg(feature = "sim")]
pub mod suite;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;

pub(crate) use self::floor::LongCounters;
pub(crate) use self::info::{CLUSTER_REPLACED, UNVERIFIED, WHOLE_CLUSTER};
pub use self::info::{NodeInfo, Role};
pub use self::peers::Peers;
pub(crate) use self::primary::{CONFIRMATION, LEAST_DOWN_AFTER, NO_MAJORITY, ONE_ADDRESS};
#[cfg(feature = "tls-no-provider")]
#[doc(hidden)]
pub use self::redis::TlsFiles;
#[cfg(feature = "redis")]
#[doc(hidden)]
pub use self::redis::{has_tls, mask_urls, script, split_urls};
pub use self::request::{KeyState, Reply, Request};
pub(crate) use self::responder::{Recipient, Response};
pub use self::responder::{Responder, Subscriber};
use crate::error::Cause;
pub use crate::error::NodeError;
#[doc(hidden)]
pub use crate::error::join_failures;
pub use crate::protocol::resource::Claim;

/// One independent lock server.
///
/// `send` takes a callback and is not `async`, because a request must outlive the caller that lost
/// interest in it: a dropped future takes back neither a request nor the release behind it.
///
/// The contract, checked by [`suite::conformance`]:
///
/// - `send` returns at once and never blocks. The response comes through the responder, once.
/// - Requests with a common key take effect in the order in which they were sent, or not at all.
///   Only a release that has failed may be retried later.
/// - A request that has left the process is never cancelled.
/// - A request to a node that is known to be down fails, without waiting for the node.
/// - The backlog is bounded: past it everything but a release is rejected with [`Cause::Backlog`].
pub trait Node: fmt::Debug + Send + Sync + 'static {
    /// Returns the name that errors, inspections and logs use. It is unique within a manager.
    fn name(&self) -> &str;

    /// Tells the node about its peers, before its first request.
    ///
    /// From then on the node rejects new locks by itself: during [`Peers::quarantine`] after a
    /// restart ([`Cause::Quarantined`]), while it is a replica ([`Cause::Replica`]), and if it is
    /// the same server as another node ([`Cause::SameServer`]). A node that wraps another one must
    /// forward this call.
    fn join(&self, peers: &Peers);

    /// Queues `request`. Its response goes to `responder`.
    fn send(&self, request: Request, responder: Responder);

    /// Notifies `subscriber` of each release of one of `keys`, until the returned value is dropped.
    /// Notices are optional: without them waiters poll.
    #[must_use = "the subscription ends when this value is dropped"]
    fn subscribe(&self, _keys: &Arc<[String]>, _subscriber: Subscriber) -> Box<dyn Send + Sync> {
        Box::new(())
    }

    /// Returns the lock keys that begin with `prefix`, exist and have a token counter, in any
    /// order. Fails if one step of the search takes longer than `patience`. This is optional:
    /// without it, [`Redlock::list`](crate::Redlock::list) reports that the node cannot scan.
    fn held_keys(
        &self,
        _prefix: &str,
        _patience: Duration,
    ) -> BoxFuture<'static, Result<Vec<String>, NodeError>> {
        let error = NodeError::unsent(Cause::Protocol, "this kind of node cannot scan its keys");
        Box::pin(std::future::ready(Err(error.into_lasting())))
    }

    /// Returns what the handle knows about its node, without a request.
    fn status(&self) -> NodeStatus {
        NodeStatus::default()
    }

    /// Whether the node uses tokio's clock, which tests can pause. Its leases are measured with the
    /// same clock.
    fn is_simulated(&self) -> bool {
        false
    }
}

/// The status of a node, as its handle knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeStatus {
    /// Why the node does not vote on new locks now; `None` if it votes.
    pub ineligible: Option<Cause>,
    /// Text for people on why the node does not vote, and what to change. May be empty.
    pub detail: String,
    /// The state of the connection.
    pub connection: ConnectionState,
    /// The last time that the handle connected, found its script missing, or loaded it. A round
    /// that began earlier waits longer for this node.
    pub handshake_at: Option<tokio::time::Instant>,
    /// How many releases the node has not responded to yet.
    pub undelivered: usize,
    /// How many of those the node has rejected. The handle sends them again until their keys
    /// expire.
    pub postponed: usize,
    /// Whether the node publishes releases. Without a quorum of such nodes, waiting processes take
    /// turns by pausing.
    pub publishes: bool,
    /// Whether restarts of the node go unnoticed, so that the restart guard would protect nothing.
    pub hides_restarts: bool,
    /// Whether the handle accepts any TLS certificate from the server.
    pub is_unverified: bool,
    /// How long the latest response took. The default node timeout follows it.
    pub(crate) response_time: Duration,
    /// Why the node keeps long counters, although the manager has no `remember_tokens`.
    pub(crate) long_counters: Option<LongCounters>,
    /// The Sentinels' `down-after-milliseconds`, if it is too short for a machine that is cut off.
    pub(crate) short_down_after: Option<Duration>,
    /// What an operator should know about the node's URL, its Sentinels or its cluster.
    pub(crate) warnings: Option<Arc<[String]>>,
}

impl NodeStatus {
    pub(crate) fn warnings(&self) -> &[String] {
        self.warnings.as_deref().unwrap_or_default()
    }

    /// Returns the status of a node that rejects new locks with `rejection`, or votes.
    fn of(rejection: Option<&NodeError>) -> Self {
        Self {
            ineligible: rejection.map(|rejection| rejection.cause().clone()),
            detail: rejection.map_or("", NodeError::detail).to_owned(),
            ..Self::default()
        }
    }
}

/// Whether a node is connected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ConnectionState {
    /// The node is connected, or needs no connection.
    #[default]
    Up,
    /// The handle is connecting: a response may take longer.
    Connecting,
    /// The last attempt to connect failed. Requests fail at once.
    Down,
}
