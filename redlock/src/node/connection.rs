//! The handle of a node's connection. It keeps requests in order, bounds their number, and never
//! blocks the caller.
//!
//! One task, the [`Worker`], owns the connection. Handle and worker share a channel and the
//! [`SharedState`].
//!
//! # The life of a request
//!
//! 1. [`Connection::send`] takes a slot in the [backlog], and puts the request into the channel as
//!    a [`PendingRequest`].
//! 2. The [worker] connects, making [attempts] that each have a timeout. Requests wait in its
//!    [inbox], or fail immediately during an outage.
//! 3. The [exchange] of an open connection checks that the node may apply the request. It sends all
//!    ready requests as one *call* over the [transport], without waiting for earlier [calls],
//!    unless a single nearby server already has enough to do. On a cluster, the requests for one
//!    hash tag wait in one of the [lanes], which has one call in flight at a time.
//! 4. The exchange gives the response to the caller. Behind Sentinels, it first waits until they
//!    confirm the server. If the server turns out to be cut off, grants and renewals fail.
//!
//! | if a call | its requests |
//! |---|---|
//! | finds no script or a stale marker, or is rejected for one of its keys | are sent again by the [replay], with the requests of all later calls |
//! | is rejected for now, as with `BUSY` | fail. A release is postponed, and sent again |
//! | loses its connection | are sent once more on the next connection. A release is sent until its keys have expired, or until the node is back if its acquire is [unanswered] |
//! | gets no response | wait in a [stall], during which [spares] look for a connection that works |
//!
//! The worker also changes connections if its [host name](host_name) leads to another server.
//!
//! A request that is sent again may already have run, so a retried acquire is preceded by its own
//! release, called the *undo*.
//!
//! # Invariants
//!
//! - Each request gets exactly one response, and then leaves the backlog.
//! - No key outlives its release. An acquire never runs after its release, and a failed release is
//!   sent again.
//! - No earlier release deletes a key whose grant was reported. So an undo is never postponed, and
//!   neither is the release with which a writer refreshes its mark.
//! - An acquire does not find the key of an earlier release, unless that release has failed.
//!
//! If a cluster runs a call after the client has given up on it, a key can remain until its ttl
//! ends. `tests/seeded.rs` checks the invariants under random faults.

mod attempts;
mod backlog;
mod calls;
mod exchange;
mod host_name;
mod inbox;
mod lanes;
mod pending;
mod progress;
mod replay;
mod spares;
mod stall;
mod subscriptions;
#[cfg(test)]
mod tests;
mod transport;
mod unanswered;
mod worker;

use std::collections::BTreeSet;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::Instant;

use self::backlog::Backlog;
pub(crate) use self::pending::PendingRequest;
pub(crate) use self::progress::ConnectProgress;
#[cfg(feature = "redis")]
pub(crate) use self::progress::ConnectStep;
#[cfg(feature = "redis")]
pub(crate) use self::replay::script_lost_error;
use self::stall::StallTracker;
use self::subscriptions::{Subscriptions, UnsubscribeOnDrop};
#[cfg(any(feature = "redis", feature = "sim"))]
pub(crate) use self::transport::CallLimits;
#[cfg(feature = "redis")]
pub(crate) use self::transport::HostName;
pub(crate) use self::transport::{
    Call, CallError, CallOptions, HandshakeOptions, Notice, Session, Transport,
};
use self::worker::Worker;
use crate::background;
use crate::clock::Clock;
use crate::error::{Cause, NodeError};
use crate::mutex::Mutex;
use crate::node::eligibility::Eligibility;
use crate::node::{ConnectionState, NodeInfo, NodeStatus, Peers, Request, Responder, Subscriber};

/// The handle of one connection.
pub(crate) struct Connection<S> {
    transport: Arc<Transport<S>>,
    state: Arc<SharedState>,
    /// The channel to the worker. `None` until the worker has been started.
    sender: Mutex<Option<UnboundedSender<PendingRequest>>>,
}

/// What a handle and its worker share.
pub(crate) struct SharedState {
    name: Arc<str>,
    is_cluster: bool,
    clock: Clock,
    known: Mutex<KnownStatus>,
    subscriptions: Mutex<Subscriptions>,
    /// Wakes the worker when subscriptions have changed.
    resubscribe: Notify,
    backlog: Backlog,
    stall: StallTracker,
}

struct KnownStatus {
    eligibility: Eligibility,
    connection: ConnectionState,
    handshake_at: Option<Instant>,
    /// How long the latest response took.
    response_time: Duration,
    /// See [`NodeStatus::silent_since`].
    silent_since: Option<Instant>,
    /// Whether release notices worked on the last connection.
    publishes: bool,
    /// Whether the server divides its keys into hash slots, and therefore rejects a call whose
    /// keys are in several slots.
    has_slots: bool,
    /// Why there is no connection, if the last attempt failed.
    outage: Option<NodeError>,
    /// Whether the current outage was logged.
    has_warned: bool,
    /// The server's problems that have already been logged.
    logged_problems: BTreeSet<String>,
}

impl<S: Session + 'static> Connection<S> {
    /// Creates a connection to the node called `name`. It connects on first use.
    pub(crate) fn new(name: Arc<str>, transport: Transport<S>) -> Self {
        let known = KnownStatus {
            eligibility: Eligibility::new(transport.clock).with_cluster(transport.is_cluster),
            connection: ConnectionState::Connecting,
            handshake_at: None,
            response_time: Duration::ZERO,
            silent_since: None,
            publishes: !transport.is_cluster,
            has_slots: false,
            outage: None,
            has_warned: false,
            logged_problems: BTreeSet::new(),
        };
        let state = SharedState {
            name,
            is_cluster: transport.is_cluster,
            clock: transport.clock,
            known: Mutex::new(known),
            subscriptions: Mutex::default(),
            resubscribe: Notify::new(),
            backlog: Backlog::new(),
            stall: StallTracker::default(),
        };
        Self {
            transport: Arc::new(transport),
            state: Arc::new(state),
            sender: Mutex::new(None),
        }
    }

    pub(crate) fn name(&self) -> &str {
        &self.state.name
    }

    pub(crate) fn join_peers(&self, peers: &Peers) {
        self.state.known.lock().eligibility.attach_to_manager(peers);
    }

    /// Opens an extra connection that the worker does not use.
    #[cfg(feature = "redis")]
    pub(crate) fn open_extra_session(
        &self,
        progress: ConnectProgress,
    ) -> impl Future<Output = Result<S, NodeError>> + Send + use<S> {
        let transport = Arc::clone(&self.transport);
        async move { (transport.connect)(progress).await }
    }

    /// Queues `request`, or rejects it immediately if the backlog is full.
    pub(crate) fn send(&self, request: Request, responder: Responder) {
        if let Request::Extend { ttl, .. } = request {
            self.state.stall.request_spare_for_renewal(ttl);
        }
        let slots = self.state.backlog.slots(&request);
        let Some(slot) = slots.try_take() else {
            let detail = format!("{} requests are already waiting", slots.capacity);
            return responder.send(Err(NodeError::unsent(Cause::Backlog, detail)));
        };
        self.send_to_worker(PendingRequest::new(request, responder, slot));
    }

    /// Notifies `subscriber` of releases of `keys` until the returned value is dropped.
    pub(crate) fn subscribe(
        &self,
        keys: &Arc<[String]>,
        subscriber: Subscriber,
    ) -> Box<dyn Send + Sync> {
        self.state.subscriptions.lock().add(keys, &subscriber);
        self.state.resubscribe.notify_one();
        Box::new(UnsubscribeOnDrop {
            state: Arc::clone(&self.state),
            keys: Arc::clone(keys),
            subscriber,
        })
    }

    pub(crate) fn status(&self) -> NodeStatus {
        let known = self.state.known.lock();
        let ineligibility = || known.eligibility.ineligibility(&self.state.name);
        let rejection = known.outage.clone().or_else(ineligibility);
        let is_up_to_shards = rejection.is_none();
        let rejection = rejection.or_else(|| known.eligibility.shard_refusal());
        NodeStatus {
            connection: known.connection,
            handshake_at: known.handshake_at,
            response_time: known.response_time,
            silent_since: known.silent_since,
            undelivered: self.state.backlog.releases.taken_count(),
            postponed: self.state.backlog.postponed.taken_count(),
            publishes: known.publishes,
            is_cluster: self.transport.is_cluster,
            is_up_to_shards,
            is_unchecked: known.eligibility.has_unchecked_shards(),
            long_counters: known.eligibility.long_counters_reason(),
            has_marker: known.eligibility.marker.is_known(),
            marker_warnings: known.eligibility.marker.warnings(),
            short_down_after: known
                .eligibility
                .sentinel_primary()
                .and_then(|primary| primary.short_down_after),
            ..NodeStatus::from_rejection(rejection.as_ref())
        }
    }

    /// Whether no request waits for a response, and the connection is up or was never used.
    #[cfg(feature = "sim")]
    pub(crate) fn is_idle(&self) -> bool {
        let is_free = self.state.backlog.is_empty();
        self.sender.lock().is_none() || is_free && self.status().connection == ConnectionState::Up
    }

    /// Sends `pending` to the worker. Starts a new worker if there is none, which also happens when
    /// the previous one has ended with its runtime.
    fn send_to_worker(&self, pending: PendingRequest) {
        let mut sender = self.sender.lock();
        let pending = match &*sender {
            None => pending,
            Some(worker) => match worker.send(pending) {
                Ok(()) => return,
                Err(unsent) => unsent.0,
            },
        };
        let (new, requests) = unbounded_channel();
        // Ignore the result. The send cannot fail, because we still hold the receiver.
        let _ = new.send(pending);
        *sender = Some(new);
        drop(sender);
        // Start the worker only after unlocking `sender`. Without a runtime the worker is dropped
        // at once, which fails the request and runs the caller's callback. That callback would
        // deadlock if it sent another request while `sender` is locked.
        let worker = Worker::new(
            Arc::clone(&self.transport),
            Arc::clone(&self.state),
            requests,
        );
        background::spawn(self.transport.clock, worker.run());
    }
}

impl SharedState {
    fn latest_response_time(&self) -> Duration {
        self.known.lock().response_time
    }

    /// Returns `limit`, or the node timeout if that is longer.
    fn at_least_node_timeout(&self, limit: Duration) -> Duration {
        limit.max(self.known.lock().eligibility.node_timeout())
    }

    fn handshake_options(&self) -> HandshakeOptions {
        let eligibility = &self.known.lock().eligibility;
        HandshakeOptions {
            max_ttl: eligibility.max_ttl(),
            checks_marker: eligibility.checks_marker(),
            known_marker: eligibility.marker.value(),
        }
    }

    /// Loads the script on the server, and records its `INFO` and its marker.
    async fn handshake(&self, session: &mut impl Session) -> Result<(), NodeError> {
        let info = session.handshake(self.handshake_options()).await?;
        self.record_handshake(session, &info);
        Ok(())
    }

    /// Records what the handshake of `session` found out about the server.
    fn record_handshake(&self, session: &impl Session, info: &NodeInfo) {
        let mut known = self.known.lock();
        known.handshake_at = Some(Instant::now());
        known.silent_since = None;
        known.publishes = session.publishes();
        known.eligibility.missing_permission = session.missing_permission();
        known.eligibility.without_floor = session.without_floor();
        known.eligibility.update_from_info(&self.name, info);
        if let Some(checked) = session.checked_marker() {
            known.eligibility.record_marker(checked);
        }
        if let Some(id) = session.cluster_id() {
            known.eligibility.record_cluster(id);
        }
        self.record_response(known, info);
    }

    /// Records the `INFO` of the connected server.
    fn record_info(&self, info: &NodeInfo) {
        let mut known = self.known.lock();
        known.eligibility.update_from_info(&self.name, info);
        self.record_response(known, info);
    }

    /// Records that the server is up. Logs each of its problems once, and logs the end of an outage
    /// once the node votes again.
    fn record_response(&self, mut known: MutexGuard<'_, KnownStatus>, info: &NodeInfo) {
        known.connection = ConnectionState::Up;
        known.outage = None;
        known.has_slots |= info.cluster;
        let votes_again = known.eligibility.ineligibility(&self.name).is_none()
            && std::mem::take(&mut known.has_warned);
        let mut problems = known.eligibility.problems(&self.name, info);
        problems.retain(|problem| known.logged_problems.insert(problem.clone()));
        drop(known);
        if votes_again {
            self.log(|node| tracing::info!(%node, "the node has reconnected and is voting again"));
        }
        for problem in problems {
            self.log(move |node| tracing::warn!(%node, "{problem}"));
        }
    }

    /// Records a failed attempt to connect, and logs one warning per outage.
    fn record_outage(&self, error: &NodeError) {
        let mut known = self.known.lock();
        known.connection = ConnectionState::Down;
        known.outage = Some(error.clone());
        let is_first = !std::mem::replace(&mut known.has_warned, true);
        drop(known);
        if is_first {
            let error = error.clone();
            self.log(move |node| tracing::warn!(%node, %error, "cannot connect"));
        }
    }

    /// Logs a line about this node in the background, because logging may block.
    fn log(&self, line: impl FnOnce(&str) + Send + 'static) {
        let name = Arc::clone(&self.name);
        background::log_without_blocking(move || line(&name));
    }
}
