//! Stores and locks for tests: a SQLite file, a real MariaDB, real Redis servers.

#![allow(dead_code, reason = "each suite uses a part of it")]

use std::sync::Arc;

use redlock::{Redlock, RestartGuard, SimNode};
use sqlx::sqlite::SqliteConnection;
use sqlx::{AssertSqlSafe, Connection, Row};
use stock::repository::{Redlocked, RowLock, StockRepository};
use stock::settings::LEASE;
use stock::store::{self, Access, DatabaseUrl, Store, Writers};
use tempfile::TempDir;
use testkit::{RedisServer, SqlServer};

/// A database with its tables. It is removed when this value is dropped.
pub(crate) struct Backend {
    /// The store for row locks.
    pub(crate) store: Arc<Store>,
    /// The store for writers with leases. With SQLite it is the same, because a process has only one writer.
    pub(crate) leased: Arc<Store>,
    pub(crate) url: String,
    _folder: Option<TempDir>,
    server: Option<SqlServer>,
}

impl Backend {
    /// A SQLite file in a new folder.
    pub(crate) async fn sqlite() -> Self {
        let folder = TempDir::new().unwrap();
        let url = format!("sqlite:{}", folder.path().join("stock.db").display());
        let store = migrated(&url).await;
        Self {
            leased: store.clone(),
            store,
            url,
            _folder: Some(folder),
            server: None,
        }
    }

    /// A shared MariaDB or MySQL server: that of the environment, or a new one. Tests must not stop it.
    pub(crate) async fn shared() -> Self {
        Self::on(testkit::shared_sql().await.unwrap()).await
    }

    /// A separate MariaDB or MySQL server.
    pub(crate) async fn mariadb() -> Self {
        Self::on(SqlServer::start().await.unwrap()).await
    }

    /// A new database on this server.
    pub(crate) async fn on(server: SqlServer) -> Self {
        let name = format!("stock_{:x}", rand::random::<u64>());
        server.create_database(&name).await.unwrap();
        let url = server.url(&name);
        let store = migrated(&url).await;
        Self {
            leased: leased(&url).await,
            store,
            url,
            _folder: None,
            server: Some(server),
        }
    }

    /// The server of the database.
    pub(crate) fn server(&self) -> &SqlServer {
        self.server.as_ref().unwrap()
    }

    /// Runs a statement without the store. Returns the first column of its rows.
    pub(crate) async fn by_hand(&self, sql: &str) -> Vec<Option<i64>> {
        let Some(server) = &self.server else {
            let mut connection = SqliteConnection::connect(&self.url).await.unwrap();
            let rows = sqlx::query(AssertSqlSafe(sql))
                .fetch_all(&mut connection)
                .await
                .unwrap();
            return rows.iter().map(|row| row.get(0)).collect();
        };
        let database = self.url.rsplit('/').next().unwrap();
        let rows = server.query(database, sql).await.unwrap();
        rows.iter()
            .map(|row| row[0].as_ref().map(|number| number.parse().unwrap()))
            .collect()
    }

    pub(crate) fn row_lock(&self) -> Arc<dyn StockRepository> {
        Arc::new(RowLock::new(self.store.clone()))
    }

    pub(crate) fn redlocked(&self, redlock: &Redlock) -> Arc<dyn StockRepository> {
        Arc::new(Redlocked::new(self.leased.clone(), redlock.clone()))
    }
}

/// Opens the same database again, as another process would.
pub(crate) async fn migrated(url: &str) -> Arc<Store> {
    let url: DatabaseUrl = url.parse().unwrap();
    let store = store::open(&url).await.unwrap();
    store.migrate().await.unwrap();
    store
}

/// The same for writers with leases.
pub(crate) async fn leased(url: &str) -> Arc<Store> {
    leased_with(
        url,
        Access {
            lease: LEASE,
            ..Access::default()
        },
    )
    .await
}

/// Like [`leased`], with another lease time or number of connections.
pub(crate) async fn leased_with(url: &str, access: Access) -> Arc<Store> {
    store::open_with(
        &url.parse().unwrap(),
        Access {
            writers: Writers::HoldLeases,
            ..access
        },
    )
    .await
    .unwrap()
}

/// Five in-process nodes.
pub(crate) fn sim_nodes() -> Vec<SimNode> {
    (1..=5)
        .map(|number| SimNode::new(format!("node-{number}")))
        .collect()
}

/// A new lock client for these in-process nodes.
pub(crate) fn locks_on(nodes: &[SimNode]) -> Redlock {
    let builder = nodes
        .iter()
        .cloned()
        .fold(Redlock::builder(), |builder, node| builder.node(node));
    builder.restart_guard(RestartGuard::Off).build().unwrap()
}

/// A lock manager with five new in-process nodes.
pub(crate) fn sim_locks() -> Redlock {
    locks_on(&sim_nodes())
}

/// A lock manager on these servers, which have just started.
pub(crate) fn locks(nodes: &[RedisServer]) -> Redlock {
    let builder = Redlock::builder().nodes(nodes.iter().map(RedisServer::url));
    builder.restart_guard(RestartGuard::Off).build().unwrap()
}
