//! Connections to a MySQL or MariaDB server.

mod authorities;
mod backoff;
mod connect;
mod hosts;
mod migrate;
mod pool;
mod server;
mod status;
mod topology;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use sqlx::Connection as _;
use sqlx::mysql::{MySql, MySqlConnection, MySqlPool};
use sqlx::pool::PoolConnection;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use self::backoff::HostCheckBackoff;
use self::connect::{AccessMode, PoolPurpose, connect_outside_pools, connect_to_any_address};
use self::hosts::HostFollower;
use self::pool::HostPools;
use self::status::ServerStatus;
use self::topology::Topology;
use super::commits::{CommitTracker, DataLossSignal};
use super::lock::DatabaseLock;
use super::url::MySqlUrl;
use super::{DATABASE_RESPONSE_TIMEOUT, PING_TIMEOUT, with_timeout};
use crate::store::{StoreError, StoreOptions};

pub(in crate::store) use self::pool::Connections;
pub(in crate::store) use self::server::durability_warnings;
pub(in crate::store) use self::status::FAIL_IF_READ_ONLY;

/// Takes the lock for unlocking expired holds, without waiting if another instance has it.
const TRY_HOLD_EXPIRY_LOCK: &str = "SELECT GET_LOCK(CONCAT('sweep:', SHA2(DATABASE(), 224)), 0)";

/// How often to check which of a host name's addresses responds.
const HOST_ADDRESS_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long new connections may use certificate files that were read earlier.
const CERTIFICATE_RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// The connections to the host in use, or the reason why no host is in use.
type ChosenHostPools = Result<HostPools, StoreError>;

/// A connection pool for one purpose, which follows whichever host is in use.
#[derive(Debug)]
pub(in crate::store) struct FailoverPool {
    chosen: watch::Receiver<ChosenHostPools>,
    purpose: PoolPurpose,
    store_options: StoreOptions,
    pub(super) commits: CommitTracker,
    /// Tracks which host takes writes or, with a single host, which of its addresses responds.
    /// Also reloads the certificates.
    task: Arc<AbortOnDropHandle<()>>,
}

impl FailoverPool {
    /// Waits for a free connection, and returns it with its pool. If the host changes during the
    /// wait, the connection is to the new host.
    pub(super) async fn acquire(&self) -> Result<(PoolConnection<MySql>, Connections), StoreError> {
        let mut chosen = self.chosen.clone();
        loop {
            let connections = self.connections(&chosen.borrow_and_update())?;
            tokio::select! {
                biased;
                connection = connections.pool.acquire() => match connection {
                    Err(_) if chosen.has_changed().unwrap_or(false) => {}
                    connection => return Ok((connection?, connections.clone())),
                },
                Ok(()) = chosen.changed() => {}
            }
        }
    }

    /// The driver's pool for the host that is in use now.
    pub(in crate::store) fn current_host_pool(&self) -> Result<MySqlPool, StoreError> {
        Ok(self.connections(&self.chosen.borrow())?.pool)
    }

    /// The name of the server or its cluster. Returns `None` while no host is in use.
    pub(in crate::store) fn server_name(&self) -> Option<String> {
        let chosen = self.chosen.borrow();
        Some(chosen.as_ref().ok()?.server_name.clone())
    }

    /// How many connections can be in use at once.
    pub(super) fn connection_limit(&self) -> u32 {
        self.purpose.pool_size(self.store_options)
    }

    pub(super) async fn close(&self) {
        self.task.abort();
        if let Ok(pool) = self.current_host_pool() {
            pool.close().await;
        }
    }

    fn connections(&self, chosen: &ChosenHostPools) -> Result<Connections, StoreError> {
        let pools = chosen.as_ref().map_err(StoreError::clone)?;
        Ok(pools.connections(self.purpose).clone())
    }
}

/// Opens the pool for writes and the pool for reads.
///
/// Connects once up front, to detect a wrong address, a wrong password or a server that is too old.
pub(super) async fn open(
    url: &MySqlUrl,
    store_options: StoreOptions,
    data_loss: &DataLossSignal,
) -> Result<[FailoverPool; 2], StoreError> {
    authorities::check_authorities(url)?;
    let commits = CommitTracker::default();
    let (chosen, follow) = if url.has_several_hosts() {
        let hosts = HostFollower::open(url, store_options, data_loss.clone()).await?;
        (
            hosts.subscribe_to_chosen_host(),
            hosts.monitor_and_switch_hosts().boxed(),
        )
    } else {
        let (mut connection, options) = connect_to_any_address(&url.options).await?;
        check_server(&mut connection).await?;
        let status = with_timeout(
            DATABASE_RESPONSE_TIMEOUT,
            ServerStatus::read(&mut connection),
        )
        .await?;
        connection.close().await?;
        let pools = HostPools::new(
            &options,
            &status,
            store_options,
            AccessMode::ReadWrite,
            data_loss,
        );
        let (_, chosen) = watch::channel(Ok(pools.clone()));
        (
            chosen,
            follow_responding_address(url.clone(), pools).boxed(),
        )
    };
    url.note_accepted();
    let reload = reload_certificates(chosen.clone());
    let task = tokio::spawn(async {
        tokio::join!(follow, reload);
    });
    let task = Arc::new(AbortOnDropHandle::new(task));
    Ok(PoolPurpose::ALL.map(|purpose| FailoverPool {
        chosen: chosen.clone(),
        purpose,
        store_options,
        commits: commits.clone(),
        task: task.clone(),
    }))
}

/// Rejects a server that cannot work, and warns of one that is not supported.
async fn check_server(connection: &mut MySqlConnection) -> Result<(), StoreError> {
    let topology = with_timeout(DATABASE_RESPONSE_TIMEOUT, Topology::read(connection)).await?;
    server::check_version(&topology.version)?;
    for warning in topology.unsupported_setup_warnings() {
        tracing::warn!("this database server is not supported: {warning}");
    }
    Ok(())
}

/// Brings the tables up to date. Other instances wait.
pub(in crate::store) async fn migrate(server: &FailoverPool) -> Result<(), StoreError> {
    let connections = server.connections(&server.chosen.borrow())?;
    // Use a connection outside the pool, because closing it releases the migration lock.
    let mut connection = connections.connect_unpooled().await?;
    let result = migrate::run(&mut connection).await;
    let closed = connection.close().await;
    result?;
    Ok(closed?)
}

/// Keeps the pools' new connections pointed at whichever address of the host name responds.
async fn follow_responding_address(url: MySqlUrl, pools: HostPools) {
    let host = url.options.get_host().trim_matches(['[', ']']);
    if host.parse::<IpAddr>().is_ok() {
        return;
    }
    let mut backoff = HostCheckBackoff::new(HOST_ADDRESS_CHECK_INTERVAL);
    loop {
        tokio::time::sleep(backoff.pause()).await;
        let reached = connect_to_any_address(&url.options).await;
        backoff.note_result(reached.as_ref().err());
        if let Ok((connection, options)) = reached {
            pools.set_options_for_new_connections(&options);
            let _ = with_timeout(PING_TIMEOUT, connection.close()).await;
        }
    }
}

/// Lets the pools pick up a renewed CA or client certificate. The files are read only when a
/// connection is opened.
async fn reload_certificates(chosen: watch::Receiver<ChosenHostPools>) {
    loop {
        tokio::time::sleep(CERTIFICATE_RELOAD_INTERVAL).await;
        if let Ok(pools) = &*chosen.borrow() {
            pools.reload_certificates();
        }
    }
}

/// Takes the lock for unlocking expired holds. It uses a connection outside the pool, because the
/// lock lasts as long as the connection.
pub(in crate::store) async fn try_hold_expiry_lock(
    pool: &MySqlPool,
) -> Result<Option<DatabaseLock>, StoreError> {
    let mut connection = connect_outside_pools(&pool.connect_options()).await?;
    let asked =
        sqlx::query_scalar::<_, Option<i64>>(TRY_HOLD_EXPIRY_LOCK).fetch_one(&mut connection);
    let granted = match with_timeout(DATABASE_RESPONSE_TIMEOUT, asked).await {
        // Some clusters do not support named locks (`GET_LOCK`). Continue there as if the lock were
        // granted. That is safe, because the lock only keeps several instances from doing the same
        // work.
        Err(error) if topology::rejects_named_locks(&error) => Some(1),
        granted => granted?,
    };
    let lock = DatabaseLock(Some(connection));
    if granted == Some(1) {
        return Ok(Some(lock));
    }
    lock.release().await;
    Ok(None)
}

// These tests live inside the crate because they use private items. They need a database server.
#[cfg(all(test, feature = "server-tests"))]
mod tests {
    mod servers;
}
