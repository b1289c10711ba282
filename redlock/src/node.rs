//! Lock nodes: the trait, its requests and responses, and the nodes that come with this crate.

mod connection;
mod eligibility;
mod floor;
mod info;
mod marker;
mod peers;
mod primary;
#[cfg(feature = "redis")]
pub(crate) mod redis;
mod request;
mod responder;
mod shards;
#[cfg(feature = "sim")]
pub(crate) mod sim;
#[cfg(feature = "internals")]
pub(crate) mod suite;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;

pub(crate) use self::floor::LongCountersReason;
#[cfg(feature = "redis")]
pub(crate) use self::info::Fact;
pub use self::info::{NodeInfo, Role};
pub(crate) use self::info::{UNGUARDED_CLUSTER_WARNING, UNVERIFIED_CERTIFICATE_WARNING};
pub use self::marker::Marker;
pub use self::peers::Peers;
pub(crate) use self::primary::{CONFIRMATION_TTL, MIN_SAFE_DOWN_AFTER};
pub use self::request::{KeyState, Reply, Request};
pub(crate) use self::responder::{Recipient, Response};
pub use self::responder::{Responder, Subscriber};
pub use self::shards::ShardReport;
use crate::error::{Cause, FailureKind, NodeError};

/// One independent lock server.
///
/// It is either a `RedisNode` or a `SimNode`. Other crates cannot rely on implementing this trait,
/// because its other methods are internal.
//
// `send` takes a callback instead of being `async`, because a request must outlive a caller that
// has lost interest in it. Dropping a future must not withdraw a request, or the release queued
// behind it.
//
// An implementation must follow these rules, which `suite::conformance` checks:
//
// - `send` returns immediately and never blocks. The response is delivered once, through the
//   responder.
// - Requests that share a key take effect in the order they were sent, or not at all. Only a failed
//   release may be retried later.
// - A request that has left the process is never cancelled.
// - If the node is known to be down, a request fails without waiting for it.
// - The backlog is bounded. Once it is full, every request except a release is rejected with
//   `Cause::Backlog`.
pub trait Node: fmt::Debug + Send + Sync + 'static {
    /// Returns the name used in errors, inspections and logs. It must be unique within a manager.
    fn name(&self) -> &str;

    /// The name by which a manager finds duplicate nodes. It may contain a secret.
    #[doc(hidden)]
    fn unmasked_name(&self) -> &str {
        self.name()
    }

    /// Tells the node about its peers, before its first request.
    ///
    /// From then on, the node itself must reject new locks for the length of
    /// [`Peers::restart_guard_period`] after a restart ([`Cause::Quarantined`]), while it is a
    /// replica ([`Cause::Replica`]), and if it is the same server as another node
    /// ([`Cause::SameServer`]). A node that wraps another one must forward this call.
    #[doc(hidden)]
    fn join(&self, peers: &Peers);

    /// Queues `request`. Its response goes to `responder`.
    #[doc(hidden)]
    fn send(&self, request: Request, responder: Responder);

    /// Notifies `subscriber` whenever one of `keys` is released, until the returned value is
    /// dropped. Implementing this is optional, because waiters poll if they get no notices.
    #[doc(hidden)]
    #[must_use = "the subscription ends when this value is dropped"]
    fn subscribe(&self, _keys: &Arc<[String]>, _subscriber: Subscriber) -> Box<dyn Send + Sync> {
        Box::new(())
    }

    /// Returns the existing lock keys that start with `prefix` and have a token counter, in any
    /// order. The search fails if any one step takes longer than `step_timeout`.
    ///
    /// Implementing this is optional. Without it, [`Redlock::list`](crate::Redlock::list) reports
    /// that the node cannot scan.
    #[doc(hidden)]
    fn held_keys(
        &self,
        _prefix: &str,
        _step_timeout: Duration,
    ) -> BoxFuture<'static, Result<Vec<String>, NodeError>> {
        let error = NodeError::unsent(Cause::Protocol, "this kind of node cannot scan its keys");
        Box::pin(std::future::ready(Err(error.into_lasting())))
    }

    /// Returns what the handle knows about its node, without sending a request.
    #[doc(hidden)]
    fn status(&self) -> NodeStatus {
        NodeStatus::default()
    }

    /// Returns whether the node uses tokio's clock, which tests can pause. If so, its leases are
    /// measured with the same clock.
    #[doc(hidden)]
    fn is_simulated(&self) -> bool {
        false
    }
}

/// The status of a node, as its handle knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeStatus {
    /// Why the node is not currently voting on new locks, or `None` if it is voting.
    pub ineligible: Option<Cause>,
    /// A human-readable explanation of why the node is not voting and what to change. It may be
    /// empty.
    pub detail: String,
    /// The state of the connection.
    pub connection: ConnectionState,
    /// When the handle last connected, found its script missing, or loaded the script. A round
    /// that started before this time waits longer for this node.
    pub handshake_at: Option<tokio::time::Instant>,
    /// How many releases the node has not responded to yet.
    pub undelivered: usize,
    /// How many of those releases the node has rejected. The handle keeps resending them until
    /// their keys expire.
    pub postponed: usize,
    /// Whether the node publishes release notices. Unless a quorum of nodes does, waiting
    /// processes take turns by pausing.
    pub publishes: bool,
    /// Whether restarts of the node go unnoticed, so that the restart guard would protect nothing.
    pub hides_restarts: bool,
    /// Whether the node is a whole cluster.
    pub(crate) is_cluster: bool,
    /// Whether the client itself rejects nothing, so that `ineligible` can only come from a shard.
    pub(crate) is_up_to_shards: bool,
    /// Whether the first check of a cluster's shards has yet to show if they vote.
    pub(crate) is_unchecked: bool,
    /// Whether the handle accepts any TLS certificate from the server.
    pub is_unverified: bool,
    /// The kind of failure that `ineligible` and `detail` describe.
    pub(crate) kind: FailureKind,
    /// How long the latest response took. The default node timeout adapts to this.
    pub(crate) response_time: Duration,
    /// Since when the node has sent nothing, although it owes the response to a call. This is
    /// always `None` on a cluster, where one silent shard says nothing about the others.
    pub(crate) silent_since: Option<tokio::time::Instant>,
    /// Why the node keeps long counters, although the manager has no `remember_tokens`.
    pub(crate) long_counters: Option<LongCountersReason>,
    /// The Sentinels' `down-after-milliseconds`, if it is too short to keep locks exclusive while
    /// a machine is cut off.
    pub(crate) short_down_after: Option<Duration>,
    /// Whether the node's marker reveals its restarts, even if the user may not run `INFO`.
    pub(crate) has_marker: bool,
    /// Why the marker cannot reveal every loss of keys.
    pub(crate) marker_warnings: Option<Arc<[String]>>,
    /// What an operator should know about the node's URL, its Sentinels or its cluster.
    pub(crate) warnings: Option<Arc<[Warning]>>,
}

impl NodeStatus {
    /// Returns how long the node has been [silent](Self::silent_since).
    pub(crate) fn silence(&self) -> Duration {
        self.silent_since.map_or(Duration::ZERO, |at| at.elapsed())
    }

    pub(crate) fn marker_warnings(&self) -> &[String] {
        self.marker_warnings.as_deref().unwrap_or_default()
    }

    pub(crate) fn warnings(&self) -> &[Warning] {
        self.warnings.as_deref().unwrap_or_default()
    }

    /// Appends to `error` the warning that the node's URL leads to another cluster, if there is
    /// such a warning. A client that stays with the remains of a replaced cluster fails in many
    /// different ways.
    pub(crate) fn with_foreign_host_advice(&self, error: NodeError) -> NodeError {
        let mut warnings = self.warnings().iter();
        match warnings.find(|warning| warning.kind == WarningKind::ForeignHost) {
            Some(warning) => error.with_advice(&warning.text),
            None => error,
        }
    }

    /// Returns the status of a node that rejects new locks with `rejection`. `None` means that the
    /// node votes.
    fn from_rejection(rejection: Option<&NodeError>) -> Self {
        Self {
            ineligible: rejection.map(|rejection| rejection.cause().clone()),
            detail: rejection.map_or("", NodeError::detail).to_owned(),
            kind: rejection.map(NodeError::kind).unwrap_or_default(),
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
    /// The handle is connecting, so a response may take longer.
    Connecting,
    /// The last attempt to connect failed, so requests fail immediately.
    Down,
}

/// A problem with a node's URL, its Sentinels or its cluster, which the log and `preflight` report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Warning {
    pub(crate) kind: WarningKind,
    pub(crate) text: String,
}

/// What a warning is about. Code must branch on this, never on the warning's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(
    not(all(feature = "cluster", feature = "sentinel")),
    allow(dead_code, reason = "only clusters or Sentinels have some kinds")
)]
pub(crate) enum WarningKind {
    /// Something should be fixed, but locks stay exclusive.
    Advice,
    /// Another client may get the same lock.
    SecondHolder,
    /// The client stays with its cluster, although a host of its URL leads to another one.
    ForeignHost,
    /// Locks continue although no majority of the Sentinels confirms the primary.
    NoMajority,
    /// Locks have stopped, because the primary has neither a majority nor a replica.
    CutOff,
}

impl Warning {
    pub(crate) fn new(kind: WarningKind, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { kind, text }
    }

    /// Whether the warning means that another client may get the same lock, in which case the
    /// lock's holder should see it.
    pub(crate) fn may_allow_second_holder(&self) -> bool {
        self.kind != WarningKind::Advice
    }
}
