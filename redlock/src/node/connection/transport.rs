//! The interface between a worker and its server, implemented for both real and simulated servers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use super::progress::ConnectStep;
use super::{ConnectProgress, PendingRequest};
use crate::clock::Clock;
use crate::error::NodeError;
use crate::node::marker::ExpectedMarker;
use crate::node::primary::Primary;
use crate::node::{LongCountersReason, NodeInfo, Response};
use crate::rng::Rng;

/// A function that connects and logs in, recording each step in its [`ConnectProgress`].
pub(crate) type ConnectFn<S> =
    Box<dyn Fn(ConnectProgress) -> BoxFuture<'static, Result<S, NodeError>> + Send + Sync>;

/// How to reach one server.
pub(crate) struct Transport<S> {
    pub(crate) connect: ConnectFn<S>,
    /// The clock of the node. It also decides where the worker runs.
    pub(crate) clock: Clock,
    /// Randomness for the pauses between attempts to connect.
    pub(crate) rng: Arc<Rng>,
    /// Whether the node is a whole cluster. It sends no release notices.
    pub(crate) is_cluster: bool,
}

/// What a handshake tells the server, and what it asks.
#[derive(Clone)]
pub(crate) struct HandshakeOptions {
    /// The client's longest lease, which the server records.
    pub(crate) max_ttl: Option<Duration>,
    pub(crate) checks_marker: bool,
    /// The marker that the client has last seen on this node.
    pub(crate) known_marker: Option<Arc<[u8]>>,
}

/// What a call carries besides its requests.
#[derive(Default)]
pub(crate) struct CallOptions {
    /// The client's time of day, if the call raises the high-water mark to it and uses short
    /// counters.
    pub(crate) time: Option<u64>,
    pub(crate) marker: Option<ExpectedMarker>,
}

/// The host name through which a connection was opened.
pub(crate) struct HostName {
    pub(crate) name: String,
    /// The addresses that are known to lead to the connection's server.
    pub(crate) addresses: Vec<SocketAddr>,
    /// Returns the name's current addresses, or none if the lookup fails.
    pub(crate) look_up: Box<dyn Fn() -> BoxFuture<'static, Vec<SocketAddr>> + Send + Sync>,
}

/// A connection that is ready for requests.
pub(super) struct ReadyConnection<S> {
    pub(super) session: S,
    pub(super) info: NodeInfo,
    /// How long the server took to respond to the first commands.
    pub(super) response_time: Duration,
}

impl<S: Session> Transport<S> {
    /// Connects, and runs the [handshake](Session::handshake).
    pub(super) async fn open_and_handshake(
        self: Arc<Self>,
        progress: ConnectProgress,
        options: HandshakeOptions,
    ) -> Result<ReadyConnection<S>, NodeError> {
        let mut session = (self.connect)(progress.clone()).await?;
        progress.start_step(ConnectStep::FirstResponse);
        let asked_at = Instant::now();
        let info = session.handshake(options).await?;
        Ok(ReadyConnection {
            session,
            info,
            response_time: asked_at.elapsed(),
        })
    }
}

/// One connection. A single server runs and responds to calls in order, but a cluster does not.
pub(crate) trait Session: Send {
    /// The response to a call, before it is decoded.
    type RawResponse: Send;

    /// Loads the script, reports the client's `max_ttl`, checks the marker, and returns the
    /// server's `INFO`.
    fn handshake(
        &mut self,
        options: HandshakeOptions,
    ) -> impl Future<Output = Result<NodeInfo, NodeError>> + Send;

    /// Returns the error for new locks, if the last [`handshake`](Self::handshake) has found that
    /// the user lacks a command.
    fn missing_permission(&self) -> Option<NodeError> {
        None
    }

    /// Returns the result of the marker's check in the last [`handshake`](Self::handshake), if it
    /// had one.
    fn checked_marker(&self) -> Option<Response> {
        None
    }

    /// Returns the Sentinels' view of the server, if the node is behind Sentinels.
    fn primary(&self) -> Option<Primary> {
        None
    }

    /// Returns a number that identifies the cluster, if the client can tell clusters apart.
    fn cluster_id(&self) -> Option<u64> {
        None
    }

    /// Takes the host name to follow, if the server was found by one.
    fn take_host_name(&mut self) -> Option<HostName> {
        None
    }

    /// Whether the last [`handshake`](Self::handshake) has found that release notices work.
    fn publishes(&self) -> bool {
        true
    }

    /// Whether the other end may be a proxy that sends a whole call to the server of its first
    /// key.
    fn may_route_by_first_key(&self) -> bool {
        false
    }

    /// Returns why calls leave out the server's floor, if the last [`handshake`](Self::handshake)
    /// has found that they must.
    fn without_floor(&self) -> Option<LongCountersReason> {
        None
    }

    /// Sends `requests` as one call when the returned future is first polled.
    fn call(
        &mut self,
        requests: &[PendingRequest],
        options: CallOptions,
    ) -> Call<Self::RawResponse>;

    /// Decodes the response to a call into one reply per request, in order.
    fn decode_replies(requests: &[PendingRequest], response: Self::RawResponse) -> Vec<Response>;

    /// Subscribes to releases of `keys`, or unsubscribes.
    fn subscribe(&mut self, keys: &[String], is_wanted: bool) -> Call<Self::RawResponse>;

    /// Waits for the next notice. Fails with the reason once the connection has ended. Cancel-safe.
    fn next_notice(&mut self) -> impl Future<Output = Result<Notice, NodeError>> + Send;

    fn limits(&self) -> CallLimits;

    /// Ensures that closing the connection discards any requests that have not reached the server
    /// yet. Otherwise an acquire could still arrive after its release has been sent on the next
    /// connection.
    fn discard_undelivered(&mut self) {}
}

pub(crate) type Call<A> = BoxFuture<'static, Result<A, CallError>>;

/// Why a whole call failed.
pub(crate) enum CallError {
    /// The server has lost the script, so the call did not run.
    UnknownScript,
    /// The server does not have the marker that the call expects, so the call did not run.
    StaleMarker,
    /// The server rejected the call.
    Rejected(NodeError),
    /// A shard of a cluster either has not responded in time, and may still run the call, or does
    /// not serve the call's slot.
    Silent(NodeError),
    /// The connection is broken.
    Broken(NodeError),
}

/// A notice about the lock on `key`.
pub(crate) struct Notice {
    pub(crate) key: String,
    /// The value of the released lock. `None` means that the subscription to `key` has just
    /// started.
    pub(crate) value: Option<Vec<u8>>,
}

/// Limits of the calls on one connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CallLimits {
    /// The maximum number of calls in flight.
    pub(crate) calls: usize,
    /// The maximum number of lock keys in one call. A single request may exceed it.
    pub(crate) keys: usize,
}
