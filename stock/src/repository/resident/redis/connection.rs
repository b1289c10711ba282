//! The connection to the Redis of resident records.
//!
//! A server is identified by its `run_id`, which changes when it restarts. A broken connection is
//! replaced by a new one. Commands that were sent on the old one may still arrive, so the server is
//! told to kill it before the new one is used. After that, no late command can invalidate a
//! response on the new connection.

use std::sync::Arc;
use std::time::{Duration, Instant};

use redis::{ConnectionInfo, ErrorKind, RedisError, RedisResult};
use tokio::sync::Mutex;
use tokio_util::task::AbortOnDropHandle;

use crate::error_chain::chain;
use crate::redis::connection::{self, ReconnectBackoff};
use crate::redis_owner::Ownership;

// These tests live inside the crate because they use private items. They need a Redis server.
#[cfg(all(test, feature = "server-tests"))]
mod tests {
    mod servers;
}

/// How long the client waits for a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

const OWNERSHIP_RENEWAL_INTERVAL: Duration = Duration::from_millis(500);

/// Provides one connection for all callers.
#[derive(Debug)]
pub(super) struct Connector {
    redis: ConnectionInfo,
    ownership: Option<Arc<Ownership>>,
    state: Mutex<ConnectorState>,
}

#[derive(Debug, Default)]
struct ConnectorState {
    /// The newest connection, which may be broken.
    newest: Option<Connection>,
    failures: ReconnectBackoff,
    /// The last connection error, and the earliest time for the next attempt.
    last_failure: Option<(RedisError, Instant)>,
}

/// A connection and the server behind it.
#[derive(Debug, Clone)]
pub(super) struct Connection {
    pub(super) link: connection::Connection,
    pub(super) run_id: Arc<str>,
    /// The connection's `CLIENT ID` on the server.
    client_id: i64,
    _renewal: Option<Arc<AbortOnDropHandle<()>>>,
}

impl Connector {
    /// Creates the connector, which connects on first use.
    pub(super) fn new(redis: ConnectionInfo, ownership: Option<Arc<Ownership>>) -> Self {
        Self {
            redis,
            ownership,
            state: Mutex::default(),
        }
    }

    /// The number of the database on the server.
    pub(super) fn db(&self) -> i64 {
        self.redis.redis_settings().db()
    }

    /// Returns the current connection, or opens a new one if there is none or it is broken.
    pub(super) async fn get_or_connect(&self) -> RedisResult<Connection> {
        let mut state = self.state.lock().await;
        if let Some(connection) = state
            .newest
            .as_ref()
            .filter(|connection| !connection.link.end.is_cancelled())
        {
            return Ok(connection.clone());
        }
        if let Some((error, _)) = state
            .last_failure
            .as_ref()
            .filter(|(_, until)| Instant::now() < *until)
        {
            return Err(error.clone());
        }
        // Box this large future. Otherwise the future of every request would reserve room for it.
        match Box::pin(self.connect_and_kill_broken(state.newest.as_ref())).await {
            Ok(connection) => {
                *state = ConnectorState {
                    newest: Some(connection.clone()),
                    ..ConnectorState::default()
                };
                Ok(connection)
            }
            Err(error) => {
                let pause = state.failures.record_failure(&self.redis, &error);
                state.last_failure = Some((error.clone(), Instant::now() + pause));
                Err(error)
            }
        }
    }

    /// Opens a new connection, and kills the `broken` one on the server before returning it.
    async fn connect_and_kill_broken(
        &self,
        broken: Option<&Connection>,
    ) -> RedisResult<Connection> {
        let mut link = connection::Connection::open(&self.redis, RESPONSE_TIMEOUT, |_| ()).await?;
        let mut hello = redis::pipe();
        hello.cmd("INFO").cmd("CLIENT").arg("ID");
        let (info, client_id): (String, i64) = hello.query_async(&mut link.commands).await?;
        let run_id: Arc<str> = run_id_if_suitable(&info)?.into();
        if broken.is_none_or(|broken| broken.run_id != run_id) {
            warn_of_failover_data_loss(&info, broken);
        }
        // This connection replaces a broken one, whose last commands may still be on their way.
        // Kill the broken connection on the server, so that they cannot run after newer commands. A
        // different `run_id` means a restarted or different server, which does not have that
        // connection.
        if let Some(broken) = broken.filter(|broken| broken.run_id == run_id) {
            let mut kill = redis::cmd("CLIENT");
            kill.arg("KILL").arg("ID").arg(broken.client_id);
            match kill.query_async::<i64>(&mut link.commands).await {
                Err(error) if error.code().is_none() => return Err(error),
                Err(error) => {
                    tracing::warn!(error = %chain(&error), "cannot kill a broken Redis connection; its last commands may arrive late");
                }
                Ok(_) => {}
            }
        }
        let mut renewal = None;
        if let Some(ownership) = &self.ownership {
            // Only a refusal counts, because a full Redis must still hand out its waiting orders.
            if ownership.acquire(&mut link.commands).await == Ok(false) {
                return Err(ownership.refusal());
            }
            let task = tokio::spawn(end_when_owner_changes(ownership.clone(), link.clone()));
            renewal = Some(Arc::new(AbortOnDropHandle::new(task)));
        }
        Ok(Connection {
            link,
            run_id,
            client_id,
            _renewal: renewal,
        })
    }
}

async fn end_when_owner_changes(ownership: Arc<Ownership>, mut link: connection::Connection) {
    while !link.end.is_cancelled() && ownership.renew(&mut link.commands).await != Ok(false) {
        tokio::time::sleep(OWNERSHIP_RENEWAL_INTERVAL).await;
    }
    link.end.cancel();
}

impl Connection {
    /// Marks the connection for replacement if the error shows that it is broken, or that the
    /// server has become a replica.
    pub(super) fn mark_broken_if_needed(&self, error: &RedisError) {
        // Search the whole text for READONLY, because Redis 6 puts that code in the middle of a
        // script's error.
        if error.is_io_error() || error.to_string().to_ascii_uppercase().contains("READONLY") {
            self.link.end.cancel();
        }
    }
}

/// Logs a warning if a server that is new to this instance may be missing accepted orders, or could
/// lose some in a failover.
fn warn_of_failover_data_loss(info: &str, previous: Option<&Connection>) {
    if previous.is_some() {
        tracing::warn!(
            "another Redis server has taken over the resident records, or the server has restarted: \
             any accepted orders that it does not have are lost, and their units will be sold again"
        );
    }
    if !matches!(info_field(info, "connected_slaves"), "" | "0") {
        tracing::warn!(
            "this Redis has replicas: failing over to one of them can lose accepted orders for \
             resident records"
        );
    }
}

/// A value in the response to INFO. Empty if it is missing.
fn info_field<'a>(info: &'a str, name: &str) -> &'a str {
    let mut lines = info.lines();
    let line = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    line.map_or("", str::trim)
}

/// Returns the `run_id` from a server's response to INFO, or an error if the server is unsuitable
/// for resident records.
fn run_id_if_suitable(info: &str) -> RedisResult<String> {
    let value = |name| info_field(info, name);
    let is_sentinel = [value("redis_mode"), value("server_mode")].contains(&"sentinel");
    let why = match (
        value("role"),
        value("maxmemory"),
        value("maxmemory_policy"),
        value("cluster_enabled"),
    ) {
        _ if is_sentinel => "it is a Sentinel; expected the address of the primary".to_owned(),
        ("slave", ..) => "it is a replica".to_owned(),
        (.., "1") => "it is a cluster".to_owned(),
        (_, "0", ..) | (_, _, "noeviction", _) => return Ok(value("run_id").to_owned()),
        (_, limit, policy, _) => {
            format!(
                "maxmemory is {limit} and maxmemory-policy is {policy}; set the policy to noeviction, \
                 so that Redis keeps every record"
            )
        }
    };
    Err((
        ErrorKind::InvalidClientConfig,
        "this Redis cannot keep resident records",
        why,
    )
        .into())
}
