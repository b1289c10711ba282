//! The connections of one purpose, to a database of either kind.

use sqlx::sqlite::SqlitePool;

#[cfg(feature = "service")]
use super::commits::Commits;
use super::session::Session;
use super::setbacks::Setbacks;
use super::url::DatabaseUrl;
use super::{mysql, sqlite};
use crate::store::{Access, StoreError};

/// Connections are made when they are needed.
#[derive(Debug)]
pub(in crate::store) enum Pool {
    MySql(mysql::Server),
    Sqlite(SqlitePool),
}

impl Pool {
    /// Returns the pool for transactions, and that for reads.
    pub(in crate::store) async fn open(
        url: &DatabaseUrl,
        access: Access,
        setbacks: &Setbacks,
    ) -> Result<[Self; 2], StoreError> {
        Ok(match url {
            DatabaseUrl::MySql(url) => mysql::open(url, access, setbacks).await?.map(Self::MySql),
            DatabaseUrl::Sqlite(url) => sqlite::open(url).await?.map(Self::Sqlite),
        })
    }

    /// A free connection.
    pub(in crate::store) async fn session(&self) -> Result<Session, StoreError> {
        // Box these large futures. Otherwise the future of every request would reserve room for
        // them.
        Ok(match self {
            Self::MySql(server) => {
                let (connection, connections) = Box::pin(server.acquire()).await?;
                Session::mysql(connection, connections, server.commits.clone())
            }
            Self::Sqlite(pool) => Session::sqlite(Box::pin(pool.acquire()).await?),
        })
    }

    /// `None` for SQLite, whose commits wait for no other server.
    #[cfg(feature = "service")]
    pub(in crate::store) fn commits(&self) -> Option<&Commits> {
        match self {
            Self::MySql(server) => Some(&server.commits),
            Self::Sqlite(_) => None,
        }
    }

    /// How many connections can be in use at once.
    pub(in crate::store) fn size(&self) -> usize {
        let size = match self {
            Self::MySql(server) => server.size(),
            Self::Sqlite(pool) => pool.options().get_max_connections(),
        };
        size as usize
    }

    pub(in crate::store) async fn close(&self) {
        match self {
            Self::MySql(server) => server.close().await,
            Self::Sqlite(pool) => pool.close().await,
        }
    }
}
