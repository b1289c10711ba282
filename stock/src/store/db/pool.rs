//! A connection pool for either MySQL or SQLite.

use sqlx::sqlite::SqlitePool;

use super::commits::{CommitTracker, DataLossSignal};
use super::session::Session;
use super::url::DatabaseUrl;
use super::{mysql, sqlite};
use crate::store::{StoreError, StoreOptions};

/// A pool for either transactions or reads. Connections are opened on demand.
#[derive(Debug)]
pub(in crate::store) enum Pool {
    MySql(mysql::FailoverPool),
    Sqlite(SqlitePool, CommitTracker),
}

impl Pool {
    /// Returns the pool for transactions, and that for reads.
    pub(in crate::store) async fn open(
        url: &DatabaseUrl,
        store_options: StoreOptions,
        data_loss: &DataLossSignal,
    ) -> Result<[Self; 2], StoreError> {
        Ok(match url {
            DatabaseUrl::MySql(url) => mysql::open(url, store_options, data_loss)
                .await?
                .map(Self::MySql),
            DatabaseUrl::Sqlite(url) => Self::from_sqlite(sqlite::open(url).await?),
        })
    }

    pub(in crate::store) fn from_sqlite(pools: [SqlitePool; 2]) -> [Self; 2] {
        let commits = CommitTracker::default();
        pools.map(|pool| Self::Sqlite(pool, commits.clone()))
    }

    /// Waits for a free connection.
    pub(in crate::store) async fn acquire_session(&self) -> Result<Session, StoreError> {
        // Box these large futures. Otherwise the future of every request would reserve room for
        // them.
        Ok(match self {
            Self::MySql(server) => {
                let (connection, connections) = Box::pin(server.acquire()).await?;
                Session::mysql(connection, connections, server.commits.clone())
            }
            Self::Sqlite(pool, commits) => {
                Session::sqlite(Box::pin(pool.acquire()).await?, commits.clone())
            }
        })
    }

    pub(in crate::store) fn commit_tracker(&self) -> &CommitTracker {
        match self {
            Self::MySql(server) => &server.commits,
            Self::Sqlite(_, commits) => commits,
        }
    }

    /// Closes the SQLite connections that are not in use.
    pub(in crate::store) async fn close_idle_sqlite_connections(&self) {
        let Self::Sqlite(pool, _) = self else {
            return;
        };
        for connection in Vec::from_iter(std::iter::from_fn(|| pool.try_acquire())) {
            // Ignore a failure, because the connection leaves the pool either way.
            let _ = connection.close().await;
        }
    }

    /// How many connections can be in use at once.
    pub(in crate::store) fn connection_limit(&self) -> usize {
        let size = match self {
            Self::MySql(server) => server.connection_limit(),
            Self::Sqlite(pool, _) => pool.options().get_max_connections(),
        };
        size as usize
    }

    pub(in crate::store) async fn close(&self) {
        match self {
            Self::MySql(server) => server.close().await,
            Self::Sqlite(pool, _) => pool.close().await,
        }
    }
}
