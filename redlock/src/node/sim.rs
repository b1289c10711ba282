//! An in-process lock node, for simulations and for demos that need nothing installed.
//!
//! The node follows the rules of `lock.lua` but runs on tokio's clock, so tests with a paused clock
//! control when keys expire. The conformance suite checks these rules on both simulated and real
//! servers.

mod counters;
mod marker;
mod network;
mod server;
mod sharing;
mod transport;
mod waiters;

use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;

use self::counters::Counters;
pub use self::network::SimNetwork;
pub use self::server::SimCounts;
use self::server::{Caller, ReleaseCallback, Server, deliver_notices};
use self::transport::{SimSession, SimTransport};
use crate::clock::Clock;
use crate::error::{Cause, NodeError};
use crate::mutex::Mutex;
use crate::node::connection::Connection;
use crate::node::eligibility::Eligibility;
use crate::node::{Node, NodeStatus, Peers, Reply, Request, Responder, Response, Subscriber};
use crate::protocol::fencing::FencingToken;
use crate::protocol::waiters::Place;

/// A simulated lock node that runs in your process. Clones are handles to the same node.
///
/// ```
/// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use redlock::{Redlock, SimNode};
///
/// let redlock = Redlock::builder().node(SimNode::new("only")).build()?;
/// redlock.lock("order:42").await?.release().await?;
/// # Ok(()) }
/// ```
///
/// The node responds to each request immediately, unless you use [`over`](Self::over) to put it
/// behind a [`SimNetwork`]. A clone stays behind the same network.
pub struct SimNode {
    name: Arc<str>,
    server: Arc<Mutex<Server>>,
    route: Arc<Route>,
}

/// The network between one handle and its node. You can change it even while a manager owns the
/// handle.
#[derive(Clone)]
pub struct SimLink {
    route: Arc<Route>,
}

/// How one handle's requests reach its node.
enum Route {
    /// The node responds to each request at once.
    Direct(Box<Mutex<DirectHandle>>),
    /// Requests travel over a simulated network, through the same worker that real connections use.
    Network(Connection<SimSession>, SimTransport),
}

/// What a direct handle knows about its node. Each client's handle has its own copy.
struct DirectHandle {
    eligibility: Eligibility,
    /// The node's restart count when this handle last read its `INFO`.
    start: Option<u64>,
}

impl SimNode {
    /// Creates an empty node that has never been restarted.
    #[must_use]
    pub fn new(name: impl Into<Arc<str>>) -> Self {
        let name = name.into();
        let server = Arc::new(Mutex::new(Server::new(&name)));
        Self {
            name,
            server,
            route: Arc::new(Route::direct()),
        }
    }

    /// Returns another handle to this node, whose requests and responses travel over `network`. The
    /// network's random choices are derived from `seed`.
    #[must_use]
    pub fn over(&self, network: SimNetwork, seed: u64) -> Self {
        let transport = SimTransport::new(&self.server, network, seed);
        self.with_route(Route::network(&self.name, transport))
    }

    /// Returns the link that controls the network of this handle and its clones.
    #[must_use]
    pub fn link(&self) -> SimLink {
        SimLink {
            route: Arc::clone(&self.route),
        }
    }

    /// Returns the number of keys currently held.
    #[must_use]
    pub fn len(&self) -> usize {
        self.server.lock().count_held()
    }

    /// Returns `true` if no keys are currently held.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns counts of what has happened to the node and its connections so far.
    #[must_use]
    pub fn counts(&self) -> SimCounts {
        self.server.lock().counts
    }

    /// Sets the speed of the clock that expires the node's keys, relative to tokio's clock. A rate
    /// above one makes it run fast, and a rate below one makes it run slow.
    pub fn set_clock_rate(&self, rate: f64) {
        self.server.lock().set_clock_rate(rate);
    }

    /// Sets how many seconds the node's wall clock is ahead of its clients' clocks. The node
    /// reports its uptime by this clock, but uses a separate one to expire keys.
    pub fn set_wall_clock(&self, seconds_ahead: i64) {
        self.server.lock().ahead = seconds_ahead;
    }

    /// Moves the clock that expires the node's keys forward.
    #[doc(hidden)]
    pub fn jump(&self, by: Duration) {
        self.server.lock().jump_clock(by);
    }

    /// How many token counters exist now.
    #[doc(hidden)]
    #[must_use]
    pub fn counters(&self) -> usize {
        self.server.lock().count_counters()
    }

    /// Returns the list of waiters for the lock `key`, and the time until it expires.
    #[doc(hidden)]
    #[must_use]
    pub fn waiters(&self, key: &str) -> Option<(Vec<Place>, Duration)> {
        let mut server = self.server.lock();
        let now = server.expire_keys();
        let (places, expires) = server.waiters.lists.get(key)?;
        Some((places.clone(), *expires - now))
    }

    /// Drops all lists of waiters.
    #[doc(hidden)]
    pub fn lose_waiters(&self) {
        self.server.lock().waiters.lists.clear();
    }

    /// Sets whether every command that would change a list of waiters fails.
    #[doc(hidden)]
    pub fn reject_writes_to_lists(&self, rejects: bool) {
        self.server.lock().waiters.rejects_writes = rejects;
    }

    /// Drops all counters and the timer, and sets the floor and the high-water mark.
    #[doc(hidden)]
    pub fn set_floor(&self, floor: FencingToken) {
        self.server.lock().counters = Counters::with_floor(floor);
    }

    /// Stops the node. Its connections close, and requests fail until you start it again.
    pub fn stop(&self) {
        let mut server = self.server.lock();
        server.counts.crashes += u64::from(server.up);
        server.up = false;
        let connections = server.connections.clone();
        drop(server);
        connections
            .iter()
            .filter_map(Weak::upgrade)
            .for_each(|connection| connection.node_stopped());
    }

    /// Starts the node again, either with its old data or empty.
    pub fn start(&self, keep_data: bool) {
        self.server.lock().start(keep_data);
    }

    /// Deletes all keys while the node keeps running, as `FLUSHALL` does.
    pub fn flush(&self) {
        self.server.lock().flush();
    }

    /// Drops the lock key `key` if it is held, as a full server does under a policy that evicts.
    pub fn evict(&self, key: &str) {
        self.server.lock().evict(key);
    }

    /// Returns whether the node is running.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.server.lock().up
    }
}

impl SimLink {
    /// Replaces the network settings. Messages already in transit keep their delay. This has no
    /// effect unless the handle came from [`SimNode::over`].
    pub fn set(&self, network: SimNetwork) {
        if let Route::Network(_, transport) = &*self.route {
            transport.set_network(network);
        }
    }

    /// Breaks the connection. The client notices immediately and reconnects.
    pub fn reset(&self) {
        if let Route::Network(_, transport) = &*self.route {
            transport.break_connection();
        }
    }

    /// Returns `true` if no request is waiting for a response, and the connection is either up or
    /// has never been used. This looks only at the handle that the link came from.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        match &*self.route {
            Route::Direct(_) => true,
            Route::Network(connection, _) => connection.is_idle(),
        }
    }
}

impl Route {
    fn direct() -> Self {
        Self::Direct(Box::new(Mutex::new(DirectHandle {
            eligibility: Eligibility::new(Clock::tokio()),
            start: None,
        })))
    }

    fn network(name: &Arc<str>, transport: SimTransport) -> Self {
        let connection = Connection::new(Arc::clone(name), transport.worker_transport());
        Self::Network(connection, transport)
    }
}

impl DirectHandle {
    /// Rereads the node's `INFO` if the node has restarted or its restart guard has run out, and
    /// checks the marker.
    fn refresh_info_if_outdated(&mut self, name: &str, server: &mut Server) {
        let max_ttl = self.eligibility.max_ttl();
        if self.start != Some(server.starts)
            || self.eligibility.restart_guard_remaining() == Some(Duration::ZERO)
        {
            let info = server.info(max_ttl, self.eligibility.client_clock());
            self.eligibility.update_from_info(name, &info);
            self.start = Some(server.starts);
        } else if let Some(max_ttl) = max_ttl {
            server.record_max_ttl(max_ttl);
        }
        if self.eligibility.checks_marker() {
            let marker = server.check_marker(self.eligibility.marker.value().as_deref());
            self.eligibility
                .record_marker(Ok(Reply::Marker(Box::new(marker))));
        }
    }

    fn respond(
        &mut self,
        handle_id: usize,
        name: &str,
        server: &mut Server,
        request: &Request,
    ) -> Response {
        if !server.up {
            return Err(NodeError::unsent(Cause::Refused, "the node is stopped"));
        }
        self.refresh_info_if_outdated(name, server);
        if let Some(rejection) = self.eligibility.rejection_for_request(name, request) {
            return Err(rejection);
        }
        let caller = Caller {
            handle: Some(handle_id),
            clock: self.eligibility.client_clock(),
            time: self.eligibility.time_for_high_water_mark(),
        };
        server.apply(caller, request)
    }
}

impl fmt::Debug for SimNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimNode")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for SimLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimLink").finish_non_exhaustive()
    }
}

impl Clone for SimNode {
    /// Returns a handle for another client of the same node, behind the same network.
    fn clone(&self) -> Self {
        self.with_route(match &*self.route {
            Route::Direct(_) => Route::direct(),
            Route::Network(_, transport) => {
                Route::network(&self.name, transport.for_another_client())
            }
        })
    }
}

impl SimNode {
    fn with_route(&self, route: Route) -> Self {
        Self {
            name: Arc::clone(&self.name),
            server: Arc::clone(&self.server),
            route: Arc::new(route),
        }
    }

    /// Returns a number that identifies this handle.
    fn handle_id(&self) -> usize {
        Arc::as_ptr(&self.route).addr()
    }
}

impl Node for SimNode {
    fn name(&self) -> &str {
        &self.name
    }

    fn join(&self, peers: &Peers) {
        match &*self.route {
            Route::Direct(direct) => {
                let mut direct = direct.lock();
                *direct = DirectHandle {
                    eligibility: Eligibility::new(Clock::tokio()),
                    start: None,
                };
                direct.eligibility.attach_to_manager(peers);
            }
            Route::Network(connection, transport) => {
                transport.set_client_clock(peers.clock);
                connection.join_peers(peers);
            }
        }
    }

    fn send(&self, request: Request, responder: Responder) {
        match &*self.route {
            Route::Direct(direct) => {
                let mut direct = direct.lock();
                let response = direct.respond(
                    self.handle_id(),
                    &self.name,
                    &mut self.server.lock(),
                    &request,
                );
                drop(direct);
                responder.send(response);
                deliver_notices(&self.server);
            }
            Route::Network(connection, _) => connection.send(request, responder),
        }
    }

    fn subscribe(&self, keys: &Arc<[String]>, subscriber: Subscriber) -> Box<dyn Send + Sync> {
        if let Route::Network(connection, _) = &*self.route {
            return connection.subscribe(keys, subscriber);
        }
        let (handle_id, released) = (self.handle_id(), Arc::clone(&subscriber));
        let released: ReleaseCallback = Arc::new(move |_, value| released(Some(value.as_bytes())));
        self.server
            .lock()
            .subscribe(handle_id, Arc::clone(keys), Arc::clone(&released));
        subscriber(None);
        Box::new(UnsubscribeOnDrop {
            server: Arc::clone(&self.server),
            released,
        })
    }

    /// Responds immediately, even over a simulated network.
    fn held_keys(
        &self,
        prefix: &str,
        _step_timeout: Duration,
    ) -> BoxFuture<'static, Result<Vec<String>, NodeError>> {
        let mut server = self.server.lock();
        let keys = if server.up {
            Ok(server.held_keys(prefix))
        } else {
            Err(NodeError::unsent(Cause::Refused, "the node is stopped"))
        };
        Box::pin(std::future::ready(keys))
    }

    fn status(&self) -> NodeStatus {
        match &*self.route {
            Route::Direct(direct) => {
                let mut direct = direct.lock();
                let mut server = self.server.lock();
                if direct.start.is_some() && server.up {
                    direct.refresh_info_if_outdated(&self.name, &mut server);
                }
                let ineligible = direct.eligibility.ineligibility(&self.name);
                NodeStatus {
                    publishes: true,
                    ..NodeStatus::from_rejection(ineligible.as_ref())
                }
            }
            Route::Network(connection, _) => connection.status(),
        }
    }

    fn is_simulated(&self) -> bool {
        true
    }
}

/// Ends a subscription when it is dropped.
struct UnsubscribeOnDrop {
    server: Arc<Mutex<Server>>,
    released: ReleaseCallback,
}

impl Drop for UnsubscribeOnDrop {
    fn drop(&mut self) {
        self.server.lock().end_subscription(&self.released);
    }
}
