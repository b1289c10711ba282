//! The connection to one server of a cluster. It is opened at its first use, and again after it has
//! ended. It is usable only if the server belongs to the client's cluster.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use redis::aio::MultiplexedConnection;
use redis::{ConnectionAddr, ConnectionInfo, Value};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::identity::Identity;
use super::slots::Slots;
use crate::error::{Cause, NodeError};
use crate::node::connection::Progress;
use crate::node::redis::dial::{Dialer, Link};
use crate::node::redis::hosts::Address;
use crate::node::redis::{cluster, errors, session};

/// The least time between two attempts to connect.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// What a cluster means by the port 0.
const NO_ADDRESS: &str = "the cluster has dropped this server's address, because another server \
    responds there";

/// `None` while the client connects.
type State = Option<Result<MultiplexedConnection, NodeError>>;

pub(super) struct Host {
    server: Server,
    attempt: Mutex<Option<Attempt>>,
}

/// How to reach a server, and which cluster it must belong to.
#[derive(Clone)]
struct Server {
    info: ConnectionInfo,
    dialer: Arc<Dialer>,
    identity: Arc<Identity>,
}

/// One attempt to connect. It goes on when its callers give up.
struct Attempt {
    began: Instant,
    state: watch::Receiver<State>,
    /// Connects, and then owns the socket.
    _task: JoinSet<()>,
}

impl Host {
    pub(super) fn new(
        info: ConnectionInfo,
        dialer: Arc<Dialer>,
        identity: Arc<Identity>,
    ) -> Arc<Self> {
        Arc::new(Self {
            server: Server {
                info,
                dialer,
                identity,
            },
            attempt: Mutex::new(None),
        })
    }

    pub(super) fn info(&self) -> &ConnectionInfo {
        &self.server.info
    }

    pub(super) fn address(&self) -> Address {
        self.server.address()
    }

    /// Waits for the outcome of the present attempt to connect.
    pub(super) async fn connection(&self) -> Result<MultiplexedConnection, NodeError> {
        let outcome = self.connection_within(Duration::MAX).await;
        outcome.unwrap_or_else(|| {
            Err(NodeError::new(
                Cause::Refused,
                "the connection attempt was \
            aborted",
            ))
        })
    }

    /// The same, but returns `None` if the attempt is still open `limit` after its start.
    pub(super) async fn connection_within(&self, limit: Duration) -> State {
        let (began, mut state) = self.present_attempt();
        if let ended @ Some(_) = &*state.borrow() {
            return ended.clone();
        }
        let left = limit.saturating_sub(began.elapsed());
        let ended = timeout(left, state.wait_for(Option::is_some)).await;
        ended.ok()?.ok()?.clone()
    }

    fn present_attempt(&self) -> (Instant, watch::Receiver<State>) {
        let mut attempt = self.attempt.lock();
        attempt.take_if(|it| {
            matches!(*it.state.borrow(), Some(Err(_))) && it.began.elapsed() >= RETRY_PAUSE
        });
        let attempt = attempt.get_or_insert_with(|| {
            let (sender, state) = watch::channel(None);
            let mut task = JoinSet::new();
            task.spawn(self.server.clone().run(sender));
            Attempt {
                began: Instant::now(),
                state,
                _task: task,
            }
        });
        (attempt.began, attempt.state.clone())
    }

    /// Asks the server for the slots of its cluster. If that is another cluster or none, fails and
    /// closes the connection.
    pub(super) async fn slots(&self) -> Result<Slots, NodeError> {
        let response = self.server.ask(&mut self.connection().await?).await?;
        let slots = self.server.check(&response);
        if slots.is_err() {
            *self.attempt.lock() = None;
        }
        slots
    }
}

impl Server {
    fn address(&self) -> Address {
        let (host, port) = match self.info.addr() {
            ConnectionAddr::Tcp(host, port) | ConnectionAddr::TcpTls { host, port, .. } => {
                (host.clone(), *port)
            }
            other => (other.to_string(), 0),
        };
        Address { host, port }
    }

    /// Connects, and keeps `state` up to date until the connection ends.
    async fn run(self, state: watch::Sender<State>) {
        let error = match self.open().await {
            Ok(Link {
                connection,
                mut driver,
                ..
            }) => {
                state.send_replace(Some(Ok(connection)));
                // Without a driver of ours, only a failed call shows the end.
                if driver.join_next().await.is_none() {
                    return;
                }
                NodeError::new(Cause::Refused, "the server closed the connection")
            }
            Err(error) => error,
        };
        state.send_replace(Some(Err(error)));
    }

    /// Connects with RESP2, because a cluster sends no notices.
    async fn open(&self) -> Result<Link, NodeError> {
        if self.address().port == 0 {
            return Err(NodeError::unsent(Cause::NotReady, NO_ADDRESS));
        }
        let settings = self.info.redis_settings().clone().set_skip_set_lib_name();
        let info = self.info.clone().set_redis_settings(settings);
        let progress = Progress::new();
        let connected = self
            .dialer
            .connect(info, session::config(), &progress)
            .await;
        let mut link = connected.map_err(|it| errors::connecting_to_cluster(&it, &self.info))?;
        // NOTE: no call may use the connection before this check. The address may have passed to
        // another cluster, or the host may be frozen although it accepts connections.
        self.check(&self.ask(&mut link.connection).await?)?;
        Ok(link)
    }

    async fn ask(&self, connection: &mut MultiplexedConnection) -> Result<Value, NodeError> {
        let question = cluster::slots_question();
        let response = connection.send_packed_command(&question).await;
        let response = response.and_then(Value::extract_error);
        response.map_err(|error| errors::connecting_to_cluster(&error, &self.info))
    }

    /// Returns the slots in `response`, if they belong to the client's cluster.
    fn check(&self, response: &Value) -> Result<Slots, NodeError> {
        let slots = Slots::parse(response, &self.address())?;
        self.identity.check(&slots)?;
        Ok(slots)
    }
}
