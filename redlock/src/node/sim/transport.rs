//! A simulated network between one handle and its node. It delays and loses requests and responses.
//!
//! It behaves like a TCP connection. Requests and responses keep their order. After a loss nothing
//! else arrives, until the client notices that the connection is dead.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, MutexGuard, Weak};
use std::time::Duration;

use futures_util::FutureExt as _;
use rand::RngExt as _;
use tokio::runtime::Handle;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{Instant, sleep, sleep_until};

use super::network::SimNetwork;
use super::server::{Caller, Server, StopListener, deliver_notices};
use crate::clock::Clock;
use crate::error::{Cause, NodeError};
use crate::mutex::Mutex;
use crate::node::connection::{
    Call, CallError, CallLimits, CallOptions, HandshakeOptions, Notice, PendingRequest, Session,
    Transport,
};
use crate::node::marker::ExpectedMarker;
use crate::node::{Marker, NodeInfo, Reply, Request, Response};
use crate::rng::Rng;

/// The network between one handle and its node.
#[derive(Clone)]
pub(super) struct SimTransport {
    server: Arc<Mutex<Server>>,
    network: Arc<Mutex<SimNetwork>>,
    rng: Arc<Rng>,
    /// The clock of the manager. The node's time of day follows it.
    client_clock: Arc<Mutex<Clock>>,
    /// The current connection, and any spare ones.
    connections: Arc<Mutex<Vec<Weak<SimConnection>>>>,
}

/// A notice, or the end of the connection.
type Event = Result<Notice, NodeError>;

/// One simulated connection.
pub(super) struct SimSession {
    connection: Arc<SimConnection>,
    events: UnboundedReceiver<Event>,
    checked_marker: Option<Marker>,
}

/// The response to a whole call.
type CallResult = Result<Vec<Response>, CallError>;

/// The shared state of one connection, including the calls and responses in transit.
pub(super) struct SimConnection {
    transport: SimTransport,
    /// The node's restart count when the connection opened. After another restart, the node no
    /// longer knows the connection.
    start: u64,
    traffic: Mutex<Traffic>,
    events: UnboundedSender<Event>,
}

/// A call on its way to the node.
struct SentCall {
    id: u64,
    caller: Caller,
    requests: Vec<Request>,
    marker: Option<ExpectedMarker>,
}

struct Traffic {
    /// Calls on their way to the node, in order.
    sent: VecDeque<SentCall>,
    /// Responses on their way back, and when they arrive.
    responses: BTreeMap<u64, (Instant, CallResult)>,
    last_id: u64,
    /// When the latest call and the latest response arrive. Later ones never arrive sooner, so
    /// nothing overtakes.
    clear: (Instant, Instant),
    /// Whether the connection has lost a message, after which it loses everything else too.
    is_dead: bool,
}

impl SimTransport {
    pub(super) fn new(server: &Arc<Mutex<Server>>, network: SimNetwork, seed: u64) -> Self {
        let network = Arc::new(Mutex::new(network));
        Self {
            server: Arc::clone(server),
            network,
            rng: Arc::new(Rng::seeded(seed)),
            client_clock: Arc::new(Mutex::new(Clock::tokio())),
            connections: Arc::default(),
        }
    }

    /// Returns the same network for a manager with a clock of its own.
    pub(super) fn for_another_client(&self) -> Self {
        Self {
            client_clock: Arc::new(Mutex::new(Clock::tokio())),
            ..self.clone()
        }
    }

    /// Returns what the worker of a connection needs.
    pub(super) fn worker_transport(&self) -> Transport<SimSession> {
        let (transport, rng) = (self.clone(), Arc::clone(&self.rng));
        let connect = move |_| {
            let transport = transport.clone();
            async move { transport.connect().await }.boxed()
        };
        Transport {
            connect: Box::new(connect),
            clock: Clock::tokio(),
            rng,
            is_cluster: false,
        }
    }

    /// Breaks the current connection. The client notices immediately.
    pub(super) fn break_connection(&self) {
        let connections = self.connections.lock().clone();
        for connection in connections.iter().filter_map(Weak::upgrade) {
            connection.close_at(Instant::now());
        }
    }

    pub(super) fn set_network(&self, network: SimNetwork) {
        *self.network.lock() = network;
    }

    pub(super) fn set_client_clock(&self, clock: Clock) {
        *self.client_clock.lock() = clock;
    }

    fn client_clock(&self) -> Clock {
        *self.client_clock.lock()
    }

    fn network(&self) -> SimNetwork {
        self.network.lock().clone()
    }

    fn random_latency(&self) -> Duration {
        let latency = self.network().latency;
        self.rng.duration_between(*latency.start(), *latency.end())
    }

    fn happens_with_probability(&self, probability: f64) -> bool {
        probability > 0.0 && self.rng.with_generator(|rng| rng.random_bool(probability))
    }

    async fn connect(&self) -> Result<SimSession, NodeError> {
        sleep(self.random_latency() + self.random_latency()).await;
        let network = self.network();
        let is_lost = self.happens_with_probability(network.request_loss)
            | self.happens_with_probability(network.reply_loss);
        let mut server = self.server.lock();
        if !server.up || is_lost {
            return Err(NodeError::unsent(Cause::Refused, "connection refused"));
        }
        let (now, (events, receiver)) = (Instant::now(), unbounded_channel());
        let traffic = Traffic {
            sent: VecDeque::new(),
            responses: BTreeMap::new(),
            last_id: 0,
            clear: (now, now),
            is_dead: false,
        };
        let connection = SimConnection {
            transport: self.clone(),
            start: server.starts,
            traffic: Mutex::new(traffic),
            events,
        };
        let connection = Arc::new(connection);
        server
            .connections
            .retain(|connection| connection.strong_count() > 0);
        let weak: Weak<SimConnection> = Arc::downgrade(&connection);
        let mut own = self.connections.lock();
        own.retain(|connection| connection.strong_count() > 0);
        own.push(weak.clone());
        server.connections.push(weak);
        Ok(SimSession {
            connection,
            events: receiver,
            checked_marker: None,
        })
    }
}

impl Session for SimSession {
    type RawResponse = Vec<Response>;

    async fn handshake(&mut self, options: HandshakeOptions) -> Result<NodeInfo, NodeError> {
        let transport = &self.connection.transport;
        let clock = transport.client_clock();
        let mut server = transport.server.lock();
        self.checked_marker = options
            .checks_marker
            .then(|| server.check_marker(options.known_marker.as_deref()));
        Ok(server.info(options.max_ttl, clock))
    }

    fn checked_marker(&self) -> Option<Response> {
        let marker = self.checked_marker.clone()?;
        Some(Ok(Reply::Marker(Box::new(marker))))
    }

    fn call(&mut self, requests: &[PendingRequest], options: CallOptions) -> Call<Vec<Response>> {
        let is_release =
            |pending: &&PendingRequest| matches!(pending.request, Request::Release { .. });
        let retries = requests
            .iter()
            .filter(is_release)
            .filter(|pending| pending.is_retry())
            .count();
        self.connection
            .transport
            .server
            .lock()
            .counts
            .repeated_releases += retries as u64;
        let caller = Caller {
            handle: None,
            clock: self.connection.transport.client_clock(),
            time: options.time,
        };
        let (id, arrives) = self.connection.send_call(
            caller,
            requests
                .iter()
                .map(|pending| pending.request.clone())
                .collect(),
            options.marker,
        );
        let connection = Arc::clone(&self.connection);
        Box::pin(async move {
            sleep_until(arrives).await;
            connection.deliver_calls_up_to(id);
            let returning = connection.traffic().responses.remove(&id);
            let Some((returns, response)) = returning else {
                return std::future::pending().await;
            };
            sleep_until(returns).await;
            response
        })
    }

    fn decode_replies(_requests: &[PendingRequest], response: Vec<Response>) -> Vec<Response> {
        response
    }

    fn subscribe(&mut self, keys: &[String], is_wanted: bool) -> Call<Vec<Response>> {
        let subscriber = Arc::as_ptr(&self.connection).addr();
        let mut server = self.connection.transport.server.lock();
        for key in keys {
            server.unsubscribe(subscriber, key);
            if is_wanted {
                let events = self.connection.events.clone();
                let released = move |key: &str, value: &str| {
                    // Ignore a closed channel, because the connection may have ended.
                    let _ = events.send(Ok(Notice {
                        key: key.to_owned(),
                        value: Some(value.as_bytes().to_vec()),
                    }));
                };
                server.subscribe(subscriber, Arc::from([key.clone()]), Arc::new(released));
                let _ = self.connection.events.send(Ok(Notice {
                    key: key.clone(),
                    value: None,
                }));
            }
        }
        Box::pin(std::future::ready(Ok(Vec::new())))
    }

    async fn next_notice(&mut self) -> Event {
        let ended = || Err(NodeError::new(Cause::Refused, "the connection broke"));
        self.events.recv().await.unwrap_or_else(ended)
    }

    fn limits(&self) -> CallLimits {
        CallLimits {
            calls: 128,
            keys: 256,
        }
    }
}

impl Drop for SimSession {
    fn drop(&mut self) {
        self.connection
            .transport
            .server
            .lock()
            .disconnect(Arc::as_ptr(&self.connection).addr());
    }
}

impl SimConnection {
    /// Sends a call towards the node. Returns its id and its arrival time.
    fn send_call(
        &self,
        caller: Caller,
        requests: Vec<Request>,
        marker: Option<ExpectedMarker>,
    ) -> (u64, Instant) {
        let delay = self.transport.random_latency();
        let is_lost = self
            .transport
            .happens_with_probability(self.transport.network().request_loss);
        let mut traffic = self.traffic();
        traffic.last_id += 1;
        traffic.clear.0 = traffic.clear.0.max(Instant::now() + delay);
        let departed = (traffic.last_id, traffic.clear.0);
        if is_lost {
            self.start_dropping_all_traffic(&mut traffic);
        }
        if !traffic.is_dead {
            traffic.sent.push_back(SentCall {
                id: departed.0,
                caller,
                requests,
                marker,
            });
        }
        departed
    }

    /// Delivers call `id` and all earlier calls to the node, which applies them in order.
    fn deliver_calls_up_to(&self, id: u64) {
        while let Some(SentCall {
            id: next,
            caller,
            requests,
            marker,
        }) = self.pop_call_up_to(id)
        {
            let mut server = self.transport.server.lock();
            if !server.up || server.starts != self.start {
                // Drop the call and count it as lost. The node has stopped or restarted, so it no
                // longer knows this connection.
                server.counts.losses += 1;
                continue;
            }
            let is_stale = marker.is_some_and(|marker| !server.marker.matches(&marker));
            if is_stale && requests.iter().any(Request::needs_marker) {
                drop(server);
                self.respond(next, Err(CallError::StaleMarker));
                continue;
            }
            let responses: Vec<_> = requests
                .iter()
                .map(|request| server.apply(caller, request))
                .collect();
            let granted = requests
                .iter()
                .zip(&responses)
                .filter(|(_, response)| matches!(response, Ok(Reply::Granted { .. })));
            let late = granted
                .filter(|(request, _)| self.has_release_in_transit_for(request))
                .count();
            server.counts.late_grants += late as u64;
            drop(server);
            deliver_notices(&self.transport.server);
            self.respond(next, Ok(responses));
        }
    }

    fn pop_call_up_to(&self, id: u64) -> Option<SentCall> {
        let mut traffic = self.traffic();
        if traffic.sent.front()?.id > id {
            None
        } else {
            traffic.sent.pop_front()
        }
    }

    /// Sends the responses to call `id` back towards the client.
    fn respond(&self, id: u64, responses: CallResult) {
        let delay = self.transport.random_latency();
        let is_lost = self
            .transport
            .happens_with_probability(self.transport.network().reply_loss);
        let mut traffic = self.traffic();
        traffic.clear.1 = traffic.clear.1.max(Instant::now() + delay);
        if is_lost {
            self.start_dropping_all_traffic(&mut traffic);
        }
        if traffic.is_dead {
            drop(traffic);
            self.transport.server.lock().counts.losses += 1;
            return;
        }
        let returns = traffic.clear.1;
        traffic.responses.insert(id, (returns, responses));
    }

    /// Whether the release of the lock that `request` acquires is on its way already.
    fn has_release_in_transit_for(&self, request: &Request) -> bool {
        let traffic = self.traffic();
        let mut sent = traffic.sent.iter().flat_map(|call| &call.requests);
        sent.any(|other| {
            let is_release = matches!(other, Request::Release { .. });
            is_release
                && other
                    .claim()
                    .zip(request.claim())
                    .is_some_and(|(one, other)| Arc::ptr_eq(one, other))
        })
    }

    /// Makes the connection drop everything from now on. The client only notices after a random
    /// delay.
    fn start_dropping_all_traffic(&self, traffic: &mut Traffic) {
        if !std::mem::replace(&mut traffic.is_dead, true) {
            let notice = self
                .transport
                .rng
                .duration_between(Duration::ZERO, self.transport.network().notice);
            self.close_at(Instant::now() + notice);
        }
    }

    fn close_at(&self, at: Instant) {
        let events = self.events.clone();
        let close = async move {
            sleep_until(at).await;
            let _ = events.send(Err(NodeError::new(Cause::Refused, "the connection broke")));
        };
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(close);
        }
    }

    fn traffic(&self) -> MutexGuard<'_, Traffic> {
        self.traffic.lock()
    }
}

impl StopListener for SimConnection {
    /// Closes the connection once the responses that the node has already sent have arrived.
    fn node_stopped(&self) {
        let mut traffic = self.traffic();
        traffic.is_dead = true;
        let at = traffic
            .clear
            .1
            .max(Instant::now() + self.transport.random_latency());
        drop(traffic);
        self.close_at(at);
    }
}
