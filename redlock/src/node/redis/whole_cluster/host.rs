//! The connection to one server of a cluster. It opens on first use, and reopens if it has closed.
//! It is only usable if the server belongs to the client's cluster.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::{ConnectionAddr, ConnectionInfo, Value};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::identity::ClusterIdentity;
use super::slots::SlotMap;
use crate::error::{Cause, NodeError};
use crate::mutex::Mutex;
use crate::node::connection::ConnectProgress;
use crate::node::redis::advice::ServerRole;
use crate::node::redis::dial::{Dialer, OpenConnection};
use crate::node::redis::hosts::Address;
use crate::node::redis::shard::Shard;
use crate::node::redis::{cluster, errors, session};

/// The minimum time between two attempts to connect.
const MIN_RECONNECT_INTERVAL: Duration = Duration::from_millis(100);

/// The error for a server that the cluster announces with port 0.
const DROPPED_ADDRESS_MESSAGE: &str = "the cluster has dropped this server's address, because another \
    server responds there";

/// The result of an attempt to connect. `None` while the attempt is in progress.
type AttemptResult = Option<Result<MultiplexedConnection, NodeError>>;

pub(super) struct Host {
    connector: Connector,
    attempt: Mutex<Option<ConnectAttempt>>,
    /// How often the client has closed the connection because the server did not respond.
    closings: AtomicU64,
    pub(super) shard: Shard,
}

/// How to reach a server, and which cluster it must belong to.
#[derive(Clone)]
struct Connector {
    info: ConnectionInfo,
    dialer: Arc<Dialer>,
    identity: Arc<ClusterIdentity>,
}

/// One attempt to connect. It keeps running even if its callers stop waiting.
struct ConnectAttempt {
    started_at: Instant,
    state: watch::Receiver<AttemptResult>,
    /// Connects, and then owns the socket.
    _task: JoinSet<()>,
}

impl Host {
    pub(super) fn new(
        info: ConnectionInfo,
        dialer: Arc<Dialer>,
        identity: Arc<ClusterIdentity>,
    ) -> Arc<Self> {
        Arc::new(Self {
            connector: Connector {
                info,
                dialer,
                identity,
            },
            attempt: Mutex::new(None),
            closings: AtomicU64::new(0),
            shard: Shard::default(),
        })
    }

    pub(super) fn info(&self) -> &ConnectionInfo {
        &self.connector.info
    }

    pub(super) fn address(&self) -> Address {
        self.connector.address()
    }

    /// Waits for the result of the current attempt to connect.
    pub(super) async fn connection(&self) -> Result<MultiplexedConnection, NodeError> {
        let result = self.connection_within(Duration::MAX).await;
        result.unwrap_or_else(|| {
            Err(NodeError::new(
                Cause::Refused,
                "the connection attempt was \
            aborted",
            ))
        })
    }

    /// Like [`connection`](Self::connection), but returns `None` if the attempt has not finished
    /// within `limit` of its start.
    pub(super) async fn connection_within(&self, limit: Duration) -> AttemptResult {
        let (started_at, mut state) = self.current_or_new_connect_attempt();
        if let ended @ Some(_) = &*state.borrow() {
            return ended.clone();
        }
        let left = limit.saturating_sub(started_at.elapsed());
        let ended = timeout(left, state.wait_for(Option::is_some)).await;
        ended.ok()?.ok()?.clone()
    }

    fn current_or_new_connect_attempt(&self) -> (Instant, watch::Receiver<AttemptResult>) {
        let mut attempt = self.attempt.lock();
        attempt.take_if(|attempt| {
            matches!(*attempt.state.borrow(), Some(Err(_)))
                && attempt.started_at.elapsed() >= MIN_RECONNECT_INTERVAL
        });
        let attempt = attempt.get_or_insert_with(|| {
            self.shard.forget_comparison();
            let (sender, state) = watch::channel(None);
            let mut task = JoinSet::new();
            task.spawn(self.connector.clone().run_connection(sender));
            ConnectAttempt {
                started_at: Instant::now(),
                state,
                _task: task,
            }
        });
        (attempt.started_at, attempt.state.clone())
    }

    /// Closes the connection, unless it is still being opened. Calls in flight fail.
    pub(super) fn close(&self) {
        let is_open = |attempt: &mut ConnectAttempt| matches!(*attempt.state.borrow(), Some(Ok(_)));
        if self.attempt.lock().take_if(is_open).is_some() {
            self.closings.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn closings(&self) -> u64 {
        self.closings.load(Ordering::Relaxed)
    }

    /// Asks the server for its cluster's slot map. If the server belongs to another cluster or to
    /// none, fails and closes the connection.
    pub(super) async fn fetch_slots(&self) -> Result<SlotMap, NodeError> {
        let response = self
            .connector
            .query_slots(&mut self.connection().await?)
            .await?;
        let slots = self.connector.parse_slots_of_own_cluster(&response);
        if slots.is_err() {
            *self.attempt.lock() = None;
        }
        slots
    }
}

impl Connector {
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
    async fn run_connection(self, state: watch::Sender<AttemptResult>) {
        let error = match self.open().await {
            Ok(OpenConnection {
                connection,
                mut driver,
                ..
            }) => {
                state.send_replace(Some(Ok(connection)));
                // If the redis crate owns the I/O task, there is nothing to wait for, and only a
                // failed call reveals that the connection has closed.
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
    async fn open(&self) -> Result<OpenConnection, NodeError> {
        if self.address().port == 0 {
            return Err(NodeError::unsent(Cause::NotReady, DROPPED_ADDRESS_MESSAGE));
        }
        let settings = self.info.redis_settings().clone().set_skip_set_lib_name();
        let info = self.info.clone().set_redis_settings(settings);
        let progress = ConnectProgress::new();
        let connected = self
            .dialer
            .connect(info, session::config_without_timeouts(), &progress)
            .await;
        let mut link = connected.map_err(|error| self.connect_error(&error))?;
        // NOTE: no call may use the connection before this check. The address may now belong to
        // another cluster, or the host may be frozen although it accepts connections.
        self.parse_slots_of_own_cluster(&self.query_slots(&mut link.connection).await?)?;
        Ok(link)
    }

    async fn query_slots(
        &self,
        connection: &mut MultiplexedConnection,
    ) -> Result<Value, NodeError> {
        let command = cluster::slots_command();
        let response = connection.send_packed_command(&command).await;
        let response = response.inspect(|_| self.dialer.confirm_scheme(ServerRole::ClusterHost));
        let response = response.and_then(Value::extract_error);
        response.map_err(|error| self.connect_error(&error))
    }

    fn connect_error(&self, error: &redis::RedisError) -> NodeError {
        let tls_advice = self
            .dialer
            .tls_advice(ServerRole::ClusterHost, self.info.addr());
        errors::cluster_connect_error(error, &self.info, tls_advice)
    }

    /// Returns the slots in `response`, if they belong to the client's cluster.
    fn parse_slots_of_own_cluster(&self, response: &Value) -> Result<SlotMap, NodeError> {
        let slots = SlotMap::parse(response, &self.address())?;
        self.identity.verify_and_record_servers(&slots)?;
        Ok(slots)
    }
}
