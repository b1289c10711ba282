//! The pools of connections to one host.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use redlock::internals::Mutex;
use sqlx::Connection as _;
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection, MySqlPool, MySqlPoolOptions};
use tokio_util::sync::CancellationToken;

use super::connect::{
    AccessMode, CONNECT_OR_ACQUIRE_TIMEOUT, PoolPurpose, SessionSetup, with_current_certificates,
};
use super::status::ServerStatus;
use crate::store::db::commits::DataLossSignal;
use crate::store::db::url::host_label;
use crate::store::db::{DATABASE_RESPONSE_TIMEOUT, PING_TIMEOUT, with_timeout};
use crate::store::{StoreError, StoreOptions};

/// A connection that was used this recently is handed out without a ping. If it turns out to be
/// closed, the session replaces it.
pub(super) const MAX_IDLE_WITHOUT_PING: Duration = Duration::from_secs(1);

/// The two connection pools for one host. Connections are opened on demand.
#[derive(Debug, Clone)]
pub(super) struct HostPools {
    transactions: Connections,
    reads: Connections,
    /// The name of the server or of its cluster, regardless of the address used to reach it.
    pub(super) server_name: String,
}

/// The connections of one purpose to one host.
#[derive(Debug, Clone)]
pub(in crate::store) struct Connections {
    pub(super) pool: MySqlPool,
    pub(in crate::store::db) last_rejection: LastServerRejection,
    setup: SessionSetup,
    abandoned: CancellationToken,
}

impl HostPools {
    pub(super) fn new(
        options: &MySqlConnectOptions,
        status: &ServerStatus,
        store_options: StoreOptions,
        mode: AccessMode,
        data_loss: &DataLossSignal,
    ) -> Self {
        let last_rejection = LastServerRejection::default();
        let abandoned = CancellationToken::new();
        let [transactions, reads] = PoolPurpose::ALL.map(|purpose| {
            let setup = SessionSetup {
                store_options,
                purpose,
                mode,
                host: host_label(options),
                data_loss: data_loss.clone(),
            };
            Connections {
                pool: new_pool(options, setup.clone(), last_rejection.clone()),
                last_rejection: last_rejection.clone(),
                setup,
                abandoned: abandoned.clone(),
            }
        });
        Self {
            transactions,
            reads,
            server_name: status.group.as_ref().unwrap_or(&status.name).clone(),
        }
    }

    pub(super) fn connections(&self, purpose: PoolPurpose) -> &Connections {
        match purpose {
            PoolPurpose::Transactions => &self.transactions,
            PoolPurpose::SingleStatements => &self.reads,
        }
    }

    /// Makes future connections use these options, and reread the certificate files.
    pub(super) fn set_options_for_new_connections(&self, options: &MySqlConnectOptions) {
        let options = with_current_certificates(options);
        self.reads.pool.set_connect_options(options.clone());
        self.transactions.pool.set_connect_options(options);
    }

    pub(super) fn reload_certificates(&self) {
        self.set_options_for_new_connections(&self.reads.pool.connect_options());
    }

    /// Fails the statements that wait for this host, and all later ones.
    pub(super) fn fail_all_statements(&self) {
        self.transactions.abandoned.cancel();
    }

    /// Closes the connections, after their open transactions have ended.
    pub(super) async fn close(self) {
        let closed =
            async { tokio::join!(self.transactions.pool.close(), self.reads.pool.close()) };
        let _ = tokio::time::timeout(DATABASE_RESPONSE_TIMEOUT, closed).await;
    }
}

impl Connections {
    /// Opens a connection that can take the place of a broken one.
    pub(in crate::store::db) async fn open_replacement(
        &self,
    ) -> Result<MySqlConnection, StoreError> {
        self.setup.connect(&self.pool.connect_options()).await
    }

    /// Opens a connection outside of the pool, for single statements. The caller closes it.
    pub(super) async fn connect_unpooled(&self) -> Result<MySqlConnection, StoreError> {
        let setup = SessionSetup {
            mode: self.setup.mode,
            ..SessionSetup::default()
        };
        setup.connect(&self.pool.connect_options()).await
    }

    /// Resolves when the instance abandons this host, and returns the error for statements still in
    /// flight.
    pub(in crate::store::db) fn wait_until_abandoned(
        &self,
    ) -> impl Future<Output = StoreError> + use<> {
        let abandoned = self.abandoned.clone();
        async move {
            abandoned.cancelled().await;
            let reason = "the database host no longer takes writes";
            sqlx::Error::from(io::Error::new(io::ErrorKind::TimedOut, reason)).into()
        }
    }
}

/// The time of the latest event of one kind. All clones share the same time.
#[derive(Debug, Clone, Default)]
struct LastEventTime(Arc<Mutex<Option<Instant>>>);

impl LastEventTime {
    fn set_to_now(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    fn is_within(&self, time: Duration) -> bool {
        self.0.lock().is_some_and(|latest| latest.elapsed() <= time)
    }
}

/// The time at which the server last rejected work, although it responded. It tells the pool which
/// connections to replace.
///
/// After a failover, the old server may turn read-only but keep its connections open, while new
/// connections reach the new server. So connections opened before the rejection are not reused.
#[derive(Debug, Clone, Default)]
pub(in crate::store::db) struct LastServerRejection(LastEventTime);

impl LastServerRejection {
    /// Each connection is replaced at most once a second, even if there is no other server.
    const MIN_CONNECTION_REPLACEMENT_INTERVAL: Duration = Duration::from_secs(1);

    pub(in crate::store::db) fn note_if_rejection(&self, error: &StoreError) {
        let is_rejection = match error {
            StoreError::ReadOnly(_) => true,
            StoreError::Unavailable(source) => source.as_database_error().is_some(),
            _ => false,
        };
        if is_rejection && !self.0.is_within(Self::MIN_CONNECTION_REPLACEMENT_INTERVAL) {
            self.0.set_to_now();
        }
    }
}

pub(super) fn new_pool(
    options: &MySqlConnectOptions,
    setup: SessionSetup,
    LastServerRejection(last_rejection): LastServerRejection,
) -> MySqlPool {
    let wait_timeout = setup.idle_session_timeout();
    let last_release = LastEventTime::default();
    let last_failed_ping = LastEventTime::default();
    MySqlPoolOptions::new()
        .max_connections(setup.purpose.pool_size(setup.store_options))
        .acquire_timeout(CONNECT_OR_ACQUIRE_TIMEOUT)
        // Close idle connections before the server's `wait_timeout` does.
        .idle_timeout(wait_timeout / 2)
        .test_before_acquire(false)
        .after_release({
            let last_release = last_release.clone();
            move |_, _| {
                last_release.set_to_now();
                Box::pin(async { Ok(true) })
            }
        })
        .before_acquire(move |connection, used| {
            // Ping a connection before handing it out, unless both the connection and the pool were
            // used recently. `idle_for` alone cannot show that, because sqlx resets it each time it
            // checks the idle timeout. After a failed ping, ping every connection for the duration
            // `wait_timeout`, because other broken connections can stay in the pool that long.
            let is_trusted = used.idle_for < MAX_IDLE_WITHOUT_PING
                && last_release.is_within(MAX_IDLE_WITHOUT_PING)
                && !last_failed_ping.is_within(wait_timeout);
            let is_rejected = last_rejection.is_within(used.age);
            let last_failed_ping = last_failed_ping.clone();
            Box::pin(async move {
                Ok(!is_rejected
                    && (is_trusted
                        || with_timeout(PING_TIMEOUT, connection.ping())
                            .await
                            .inspect_err(|_| last_failed_ping.set_to_now())
                            .is_ok()))
            })
        })
        .after_connect(move |connection, _| {
            let setup = setup.clone();
            Box::pin(async move { setup.set_session_variables(connection).await })
        })
        .connect_lazy_with(with_current_certificates(options))
}
