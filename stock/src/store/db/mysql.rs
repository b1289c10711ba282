//! Connections to a MySQL or MariaDB server.

mod migrate;
mod server;
mod topology;

use std::io::ErrorKind::TimedOut;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection, MySqlPool, MySqlPoolOptions};
use sqlx::{AssertSqlSafe, Connection, Executor as _};
use tokio_util::task::AbortOnDropHandle;

use self::topology::Topology;
use super::refusals::{Latest, Refusals};
use super::timeout::{ANSWER_TIMEOUT, PING_TIMEOUT, within};
use super::url::MySqlUrl;
use crate::store::{Access, DatabaseLock, StoreError, Writers};

pub(in crate::store) use self::server::durability_warnings;

/// The lock for unlocking expired holds. Instances do not wait for it.
const EXPIRY_LOCK: &str = "SELECT GET_LOCK(CONCAT('sweep:', SHA2(DATABASE(), 224)), 0)";

/// How long a new connection, or a free one, is awaited.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A connection that was used within this time is not tested. If it is closed all the same, its session replaces it.
const TRUSTED: Duration = Duration::from_secs(1);

/// The pause between two checks of which address of a host name responds.
const ADDRESS_CHECK: Duration = Duration::from_secs(1);

/// The connections of one purpose to a server.
#[derive(Debug, Clone)]
pub(in crate::store) struct Connections {
    pub(in crate::store) pool: MySqlPool,
    pub(super) refusals: Refusals,
    access: Access,
    purpose: Purpose,
    /// Runs [`follow_address`] for as long as any connections are in use.
    _address_check: Option<Arc<AbortOnDropHandle<()>>>,
}

/// What a session is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// No statement commits by itself, even if the server has ended its transaction.
    Transactions,
    SingleStatements,
}

impl Connections {
    /// Opens a connection that can take the place of a broken one.
    pub(super) async fn replacement(&self) -> Result<MySqlConnection, StoreError> {
        connect_for(&self.pool.connect_options(), self.access, self.purpose).await
    }
}

/// The connections for writes and those for reads. Writers that wait for rows leave half of them to reads.
///
/// Connects once, to find a wrong address or password and a server that is too old.
pub(super) async fn open(url: &MySqlUrl, access: Access) -> Result<[Connections; 2], StoreError> {
    let (mut connection, options) = reach(&url.options).await?;
    let topology = within(ANSWER_TIMEOUT, Topology::of(&mut connection)).await?;
    server::check_version(&topology.version)?;
    for warning in topology.warnings() {
        tracing::warn!("this database server is not supported: {warning}");
    }
    connection.close().await?;
    let refusals = Refusals::default();
    let half = access.connections / 2;
    let shares = [
        (Purpose::Transactions, half),
        (Purpose::SingleStatements, access.connections - half),
    ];
    let pools = shares.map(|(purpose, connections)| {
        let access = Access {
            connections: connections.max(1),
            ..access
        };
        (purpose, pool(&options, access, purpose, refusals.clone()))
    });
    let has_host_name = url.options.get_host().parse::<IpAddr>().is_err();
    let address_check = has_host_name.then(|| {
        let check = follow_address(url.clone(), pools.clone().map(|(_, pool)| pool));
        Arc::new(AbortOnDropHandle::new(tokio::spawn(check)))
    });
    Ok(pools.map(|(purpose, pool)| Connections {
        pool,
        refusals: refusals.clone(),
        access,
        purpose,
        _address_check: address_check.clone(),
    }))
}

/// Brings the tables up to date. Other instances wait.
pub(in crate::store) async fn migrate(pool: &MySqlPool) -> Result<(), StoreError> {
    // The lock ends with this connection.
    let mut connection = connect(&pool.connect_options()).await?;
    let outcome = migrate::run(&mut connection).await;
    let closed = connection.close().await;
    outcome?;
    Ok(closed?)
}

/// Lets the pools make new connections to the address of the host name that responds, until they are closed.
async fn follow_address(url: MySqlUrl, pools: [MySqlPool; 2]) {
    loop {
        tokio::time::sleep(ADDRESS_CHECK).await;
        if pools.iter().any(MySqlPool::is_closed) {
            return;
        }
        if let Ok((connection, options)) = reach(&url.options).await {
            for pool in &pools {
                pool.set_connect_options(options.clone());
            }
            let _ = within(PING_TIMEOUT, connection.close()).await;
        }
    }
}

/// Takes the lock for unlocking expired holds. Its connection is not from the pool, because the lock ends with it.
pub(in crate::store) async fn expiry_lock(
    pool: &MySqlPool,
) -> Result<Option<DatabaseLock>, StoreError> {
    let mut connection = connect(&pool.connect_options()).await?;
    let asked = sqlx::query_scalar::<_, Option<i64>>(EXPIRY_LOCK).fetch_one(&mut connection);
    let granted = match within(ANSWER_TIMEOUT, asked).await {
        // The lock only saves work, so every instance takes it.
        Err(error) if topology::refuses_named_locks(&error) => Some(1),
        granted => granted?,
    };
    let lock = DatabaseLock(Some(connection));
    if granted == Some(1) {
        return Ok(Some(lock));
    }
    lock.end().await;
    Ok(None)
}

/// Connections are made when they are needed.
fn pool(
    options: &MySqlConnectOptions,
    access: Access,
    purpose: Purpose,
    Refusals(last_refusal): Refusals,
) -> MySqlPool {
    let silence = Duration::from_secs(silence(access));
    let last_release = Latest::default();
    let last_failed_ping = Latest::default();
    MySqlPoolOptions::new()
        .max_connections(access.connections)
        .acquire_timeout(CONNECT_TIMEOUT)
        // Before the server closes them.
        .idle_timeout(silence / 2)
        .test_before_acquire(false)
        .after_release({
            let last_release = last_release.clone();
            move |_, _| {
                last_release.set();
                Box::pin(async { Ok(true) })
            }
        })
        .before_acquire(move |connection, used| {
            // sqlx resets `idle_for` of all connections each time it checks their idle timeout, so two more conditions
            // are needed. After a failed ping, other broken connections can stay in the pool for `silence`.
            let is_trusted = used.idle_for < TRUSTED
                && last_release.is_within(TRUSTED)
                && !last_failed_ping.is_within(silence);
            let is_refused = last_refusal.is_within(used.age);
            let last_failed_ping = last_failed_ping.clone();
            Box::pin(async move {
                Ok(!is_refused
                    && (is_trusted
                        || within(PING_TIMEOUT, connection.ping())
                            .await
                            .inspect_err(|_| last_failed_ping.set())
                            .is_ok()))
            })
        })
        .after_connect(move |connection, _| Box::pin(prepare(connection, access, purpose)))
        .connect_lazy_with(options.clone())
}

/// Connects outside of the pools. Returns the connection, which the caller closes, and options for the same address.
///
/// The driver tries the addresses of a host name one after another. If the first one is silent, it gets no further in
/// time. Then all addresses are tried at once.
async fn reach(
    options: &MySqlConnectOptions,
) -> Result<(MySqlConnection, MySqlConnectOptions), StoreError> {
    let error = match connect(options).await {
        Err(StoreError::Unavailable(error)) if matches!(&*error, sqlx::Error::Io(io) if io.kind() == TimedOut) => {
            error
        }
        connected => return Ok((connected?, options.clone())),
    };
    let host = (options.get_host(), options.get_port());
    let addresses = tokio::net::lookup_host(host)
        .await
        .map(Vec::from_iter)
        .unwrap_or_default();
    if addresses.len() < 2 {
        return Err(StoreError::Unavailable(error));
    }
    let attempts = FuturesUnordered::from_iter(addresses.iter().map(|address| async {
        let options = options.clone().host(&address.ip().to_string());
        Some((connect(&options).await.ok()?, options))
    }));
    let mut connected = pin!(attempts.filter_map(std::future::ready));
    connected.next().await.ok_or(StoreError::Unavailable(error))
}

/// A connection outside of the pool. The caller closes it.
async fn connect(options: &MySqlConnectOptions) -> Result<MySqlConnection, StoreError> {
    connect_for(options, Access::default(), Purpose::SingleStatements).await
}

async fn connect_for(
    options: &MySqlConnectOptions,
    access: Access,
    purpose: Purpose,
) -> Result<MySqlConnection, StoreError> {
    let connected = within(CONNECT_TIMEOUT, async {
        let mut connection = MySqlConnection::connect_with(options).await?;
        prepare(&mut connection, access, purpose).await?;
        Ok(connection)
    });
    Ok(connected.await?)
}

/// `wait_timeout`: after so many seconds of silence the server ends a session. So a process that is stopped in the middle of
/// a transaction keeps its rows little longer than a lease.
fn silence(access: Access) -> u64 {
    access.lease.as_secs() + 1
}

/// Sets each session variable that the statements rely on, because servers have different defaults.
async fn prepare(
    connection: &mut MySqlConnection,
    access: Access,
    purpose: Purpose,
) -> Result<(), sqlx::Error> {
    // Writers with leases have other rows to write meanwhile. MySQL waits for a second at least.
    let lock_wait = match access.writers {
        Writers::Queue => 5,
        Writers::HoldLeases => 1,
    };
    let autocommit = u8::from(purpose == Purpose::SingleStatements);
    // READ COMMITTED: a locking read does not block new records. completion_type 0: COMMIT begins no new
    // transaction. STRICT_ALL_TABLES: a value that does not fit is an error. unique_checks: a repeated request is always
    // noticed. lock_wait_timeout: `FLUSH TABLES WITH READ LOCK` and changes of tables are awaited for a shorter time than an
    // answer.
    let settings = format!(
        "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE; \
         SET autocommit = {autocommit}, completion_type = 0, sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', \
         unique_checks = 1, sql_safe_updates = 0, sql_big_selects = 1, sql_select_limit = 18446744073709551615, \
         wait_timeout = {}, lock_wait_timeout = 5, innodb_lock_wait_timeout = {lock_wait} \
         /*M! , check_constraint_checks = 1 */; \
         SHOW VARIABLES WHERE Variable_name IN ('log_bin', 'binlog_format', 'wsrep_on')",
        silence(access),
    );
    let variables = topology::variables(&connection.fetch_all(AssertSqlSafe(settings)).await?)?;
    let is = |name: &str, value: &str| variables.get(name).is_some_and(|found| found == value);
    if is("wsrep_on", "ON") {
        // Galera: each statement that reads or writes rows first waits for the commits of the other nodes.
        connection.execute("SET wsrep_sync_wait = 7").await?;
    }
    if is("log_bin", "ON") && is("binlog_format", "STATEMENT") {
        // InnoDB refuses to write under READ COMMITTED then.
        connection
            .execute("SET binlog_format = 'ROW'")
            .await
            .map_err(|error| server::wrong_binlog_format(&error))?;
    }
    Ok(())
}

// These tests need a server, and private items.
#[cfg(all(test, feature = "server-tests"))]
mod servers;
