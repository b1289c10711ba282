//! The pools of connections to one host.

use std::io;
use std::time::Duration;

use sqlx::Connection as _;
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection, MySqlPool, MySqlPoolOptions};
use tokio_util::sync::CancellationToken;

use super::connect::{CONNECT_TIMEOUT, Mode, Purpose, Setup, with_current_certificates};
use super::status::Status;
use crate::store::db::rejections::{Latest, Rejections};
use crate::store::db::setbacks::Setbacks;
use crate::store::db::timeout::{DATABASE_TIMEOUT, PING_TIMEOUT, within};
use crate::store::db::url::address;
use crate::store::{Access, StoreError};

/// A connection that was used within this time is not tested. If it is closed all the same, its
/// session replaces it.
pub(super) const TRUSTED: Duration = Duration::from_secs(1);

/// All connections to one host. They are made when they are needed.
#[derive(Debug, Clone)]
pub(super) struct Link {
    transactions: Connections,
    reads: Connections,
    /// See [`Status::identity`].
    pub(super) identity: String,
}

/// The connections of one purpose to one host.
#[derive(Debug, Clone)]
pub(in crate::store) struct Connections {
    pub(super) pool: MySqlPool,
    pub(in crate::store::db) rejections: Rejections,
    setup: Setup,
    abandoned: CancellationToken,
}

impl Link {
    pub(super) fn new(
        options: &MySqlConnectOptions,
        status: &Status,
        access: Access,
        mode: Mode,
        setbacks: &Setbacks,
    ) -> Self {
        let rejections = Rejections::default();
        let abandoned = CancellationToken::new();
        let [transactions, reads] = Purpose::ALL.map(|purpose| {
            let setup = Setup {
                access,
                purpose,
                mode,
                host: address(options),
                setbacks: setbacks.clone(),
            };
            Connections {
                pool: pool(options, setup.clone(), rejections.clone()),
                rejections: rejections.clone(),
                setup,
                abandoned: abandoned.clone(),
            }
        });
        Self {
            transactions,
            reads,
            identity: status.identity(options.get_database().unwrap_or_default()),
        }
    }

    pub(super) fn connections(&self, purpose: Purpose) -> &Connections {
        match purpose {
            Purpose::Transactions => &self.transactions,
            Purpose::SingleStatements => &self.reads,
        }
    }

    /// Makes new connections with these options, and with the certificate files as they are then.
    pub(super) fn connect_with(&self, options: &MySqlConnectOptions) {
        let options = with_current_certificates(options);
        self.reads.pool.set_connect_options(options.clone());
        self.transactions.pool.set_connect_options(options);
    }

    pub(super) fn reload_certificates(&self) {
        self.connect_with(&self.reads.pool.connect_options());
    }

    /// Fails the statements that wait for this host, and all later ones.
    pub(super) fn abandon(&self) {
        self.transactions.abandoned.cancel();
    }

    /// Closes the connections, after their open transactions have ended.
    pub(super) async fn close(self) {
        let closed =
            async { tokio::join!(self.transactions.pool.close(), self.reads.pool.close()) };
        let _ = tokio::time::timeout(DATABASE_TIMEOUT, closed).await;
    }
}

impl Connections {
    /// Opens a connection that can take the place of a broken one.
    pub(in crate::store::db) async fn replacement(&self) -> Result<MySqlConnection, StoreError> {
        self.setup.connect(&self.pool.connect_options()).await
    }

    /// Opens a connection outside of the pool, for single statements. The caller closes it.
    pub(super) async fn separate(&self) -> Result<MySqlConnection, StoreError> {
        let setup = Setup {
            mode: self.setup.mode,
            ..Setup::default()
        };
        setup.connect(&self.pool.connect_options()).await
    }

    /// Resolves when the instance gives up this host, with the error for its open statements.
    pub(in crate::store::db) fn abandoned(&self) -> impl Future<Output = StoreError> + use<> {
        let abandoned = self.abandoned.clone();
        async move {
            abandoned.cancelled().await;
            let reason = "the database host no longer takes writes";
            sqlx::Error::from(io::Error::new(io::ErrorKind::TimedOut, reason)).into()
        }
    }
}

pub(super) fn pool(
    options: &MySqlConnectOptions,
    setup: Setup,
    Rejections(last_rejection): Rejections,
) -> MySqlPool {
    let silence = setup.silence();
    let last_release = Latest::default();
    let last_failed_ping = Latest::default();
    MySqlPoolOptions::new()
        .max_connections(setup.purpose.share(setup.access))
        .acquire_timeout(CONNECT_TIMEOUT)
        // Close idle connections before the server's `wait_timeout` does.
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
            // Ping a connection before handing it out, unless both the connection and the pool were
            // used recently. `idle_for` alone cannot show that, because sqlx resets it each time it
            // checks the idle timeout. After a failed ping, ping every connection for the duration
            // `silence`, because other broken connections can stay in the pool that long.
            let is_trusted = used.idle_for < TRUSTED
                && last_release.is_within(TRUSTED)
                && !last_failed_ping.is_within(silence);
            let is_rejected = last_rejection.is_within(used.age);
            let last_failed_ping = last_failed_ping.clone();
            Box::pin(async move {
                Ok(!is_rejected
                    && (is_trusted
                        || within(PING_TIMEOUT, connection.ping())
                            .await
                            .inspect_err(|_| last_failed_ping.set())
                            .is_ok()))
            })
        })
        .after_connect(move |connection, _| {
            let setup = setup.clone();
            Box::pin(async move { setup.prepare(connection).await })
        })
        .connect_lazy_with(with_current_certificates(options))
}
