//! Opens a connection, and sets up its session.

use std::io::ErrorKind::TimedOut;
use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection};
use sqlx::{AssertSqlSafe, Connection as _, Executor as _};

use super::{server, status, topology};
use crate::store::db::commits::DataLossSignal;
use crate::store::db::with_timeout;
use crate::store::{Locking, StoreError, StoreOptions};
use crate::timing::{OWN_TRANSACTION_ROW_LOCK_TIMEOUT, SHARED_TRANSACTION_ROW_LOCK_TIMEOUT};

/// How long to wait for a new connection, or for a free one from the pool.
pub(super) const CONNECT_OR_ACQUIRE_TIMEOUT: Duration = Duration::from_secs(5);

/// What a session is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum PoolPurpose {
    /// Autocommit is off, so no statement commits by itself, even if the server has ended its
    /// transaction.
    Transactions,
    #[default]
    SingleStatements,
}

impl PoolPurpose {
    pub(super) const ALL: [Self; 2] = [Self::Transactions, Self::SingleStatements];

    /// The number of connections in this pool. Reads get half of the total, so that transactions
    /// waiting for row locks cannot use them all.
    pub(super) fn pool_size(self, store_options: StoreOptions) -> u32 {
        let half = store_options.connections / 2;
        match self {
            Self::Transactions => half.max(1),
            Self::SingleStatements => (store_options.connections - half).max(1),
        }
    }
}

/// Whether a session may write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum AccessMode {
    #[default]
    ReadWrite,
    /// Used for a replica, which would otherwise accept writes from an administrator.
    ReadOnly,
}

/// The settings of a session.
#[derive(Debug, Clone, Default)]
pub(super) struct SessionSetup {
    pub(super) store_options: StoreOptions,
    pub(super) purpose: PoolPurpose,
    pub(super) mode: AccessMode,
    /// The host as written in the URL. It distinguishes a server from a copy of it, which reports
    /// the same name.
    pub(super) host: String,
    /// Is told which server each new connection reaches, so that it can detect a change of server.
    pub(super) data_loss: DataLossSignal,
}

impl SessionSetup {
    pub(super) async fn connect(
        &self,
        options: &MySqlConnectOptions,
    ) -> Result<MySqlConnection, StoreError> {
        let connected = with_timeout(CONNECT_OR_ACQUIRE_TIMEOUT, async {
            let mut connection = MySqlConnection::connect_with(options).await?;
            self.set_session_variables(&mut connection).await?;
            Ok(connection)
        });
        Ok(connected.await?)
    }

    /// How long a session may be idle before the server closes it. This ensures that a process that
    /// is stopped in the middle of a transaction keeps its row locks only slightly longer than a
    /// lease.
    pub(super) fn idle_session_timeout(&self) -> Duration {
        Duration::from_secs(self.store_options.lease.as_secs() + 1)
    }

    /// Sets each session variable that the statements rely on, because servers and URLs have
    /// different defaults.
    pub(super) async fn set_session_variables(
        &self,
        connection: &mut MySqlConnection,
    ) -> Result<(), sqlx::Error> {
        let text = format!(
            "{}; SHOW VARIABLES WHERE Variable_name IN \
             ('log_bin', 'binlog_format', 'wsrep_on', 'server_uuid', 'hostname', 'port', 'server_id')",
            self.settings_sql()
        );
        let variables =
            topology::parse_variables(&connection.fetch_all(AssertSqlSafe(text)).await?)?;
        let is = |name: &str, value: &str| variables.get(name).is_some_and(|found| found == value);
        if is("wsrep_on", "ON") {
            // On Galera, make each statement wait for the commits of the other nodes first, so that
            // it never sees outdated rows.
            connection.execute("SET wsrep_sync_wait = 7").await?;
        } else {
            let name = status::server_name(&variables);
            self.data_loss
                .report_if_server_changed(format!("{name} at {}", self.host));
        }
        if is("log_bin", "ON") && is("binlog_format", "STATEMENT") {
            // Switch this session to row-based logging, because InnoDB rejects writes under READ
            // COMMITTED with statement-based logging.
            connection
                .execute("SET binlog_format = 'ROW'")
                .await
                .map_err(|error| server::binlog_format_error(&error))?;
        }
        Ok(())
    }

    fn settings_sql(&self) -> String {
        let lock_wait = match self.store_options.locking {
            Locking::RowLocks => OWN_TRANSACTION_ROW_LOCK_TIMEOUT.as_secs(),
            Locking::Leases => SHARED_TRANSACTION_ROW_LOCK_TIMEOUT.as_secs(),
        };
        let table_wait = OWN_TRANSACTION_ROW_LOCK_TIMEOUT.as_secs();
        let mode = match self.mode {
            AccessMode::ReadWrite => "READ WRITE",
            AccessMode::ReadOnly => "READ ONLY",
        };
        let autocommit = u8::from(self.purpose == PoolPurpose::SingleStatements);
        let wait_timeout = self.idle_session_timeout().as_secs();
        // Set everything that the store relies on, whatever the server's defaults are:
        // - READ COMMITTED keeps a locking read from blocking the insert of new records.
        // - `lc_messages` selects English, because some errors differ only in their text.
        // - `completion_type = 0` keeps COMMIT from beginning a new transaction.
        // - STRICT_ALL_TABLES makes a value that does not fit an error.
        // - `unique_checks` ensures that the id of a retry is noticed as a duplicate.
        // - `lock_wait_timeout` ends a wait for a table lock, such as a backup's, before the
        //   client's own timeout.
        format!(
            "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, {mode}; \
             SET NAMES utf8mb4, time_zone = '+00:00', lc_messages = 'en_US', \
             autocommit = {autocommit}, completion_type = 0, sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', \
             unique_checks = 1, sql_safe_updates = 0, sql_big_selects = 1, sql_select_limit = 18446744073709551615, \
             wait_timeout = {wait_timeout}, lock_wait_timeout = {table_wait}, innodb_lock_wait_timeout = {lock_wait} \
             /*M! , check_constraint_checks = 1 */"
        )
    }
}

/// A connection outside of the pools. The caller closes it.
pub(super) async fn connect_outside_pools(
    options: &MySqlConnectOptions,
) -> Result<MySqlConnection, StoreError> {
    SessionSetup::default()
        .connect(&with_current_certificates(options))
        .await
}

/// Returns options whose first connection reads the certificate files again. The driver caches the
/// files in the options and all their clones, until a TLS option is set.
pub(super) fn with_current_certificates(options: &MySqlConnectOptions) -> MySqlConnectOptions {
    options.clone().ssl_mode(options.get_ssl_mode())
}

/// Connects outside of the pools. Returns the connection, which the caller closes, and options for
/// the same address.
///
/// The driver tries the addresses of a host name one after another. If the first one does not
/// respond, the attempt times out before it reaches the others. In that case, this function tries
/// all addresses at once.
pub(super) async fn connect_to_any_address(
    options: &MySqlConnectOptions,
) -> Result<(MySqlConnection, MySqlConnectOptions), StoreError> {
    let error = match connect_outside_pools(options).await {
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
        let named = options.clone().tls_sni_servername(options.get_host());
        let options = named.host(&address.ip().to_string());
        Some((connect_outside_pools(&options).await.ok()?, options))
    }));
    let mut connected = pin!(attempts.filter_map(std::future::ready));
    connected.next().await.ok_or(StoreError::Unavailable(error))
}
