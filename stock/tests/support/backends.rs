//! Stores and locks for tests: a SQLite file, a real MariaDB, real Redis servers.

#[cfg(feature = "server-tests")]
mod servers;

use std::sync::Arc;
use std::time::Duration;

use redlock::{Redlock, RestartGuard, SimNode};
use sqlx::sqlite::{SqliteConnection, SqliteRow};
use sqlx::{AssertSqlSafe, Connection, Row};
use stock::StockKey;
use stock::internals::repository::{Engine, StockRepository};
use stock::internals::settings::DEFAULT_LEASE_TTL;
use stock::internals::store::{self, DatabaseUrl, Locking, Store, StoreError, StoreOptions};
use tempfile::TempDir;
use testkit::SqlDatabase;

#[cfg(feature = "server-tests")]
pub(crate) use self::servers::{locks, urls};

/// The node timeout of the tests. It outlasts a thread or a server that stalls for two seconds.
/// After a timeout, changes would go on without leases.
const NODE_TIMEOUT: Duration = Duration::from_secs(5);

/// A database with its tables. It is removed when this value is dropped.
pub(crate) struct Backend {
    /// The store for row locks.
    pub(crate) store: Arc<Store>,
    /// The store for writers with leases. With SQLite it is the same, because a process has only
    /// one writer.
    pub(crate) leased: Arc<Store>,
    pub(crate) url: String,
    place: Place,
}

enum Place {
    File { _folder: TempDir },
    Server(Box<SqlDatabase>),
}

impl Backend {
    /// A SQLite file in a new folder.
    pub(crate) async fn sqlite() -> Self {
        Self::sqlite_in(TempDir::new().unwrap()).await
    }

    /// The file `stock.db` in this folder.
    pub(crate) async fn sqlite_in(folder: TempDir) -> Self {
        let url = format!("sqlite:{}", folder.path().join("stock.db").display());
        let store = migrated(&url).await;
        Self {
            leased: store.clone(),
            store,
            url,
            place: Place::File { _folder: folder },
        }
    }

    /// Runs a statement without the store. Returns the first column of its rows.
    pub(crate) async fn run_sql(&self, sql: &str) -> Vec<Option<i64>> {
        let rows = self.query(sql).await;
        rows.iter()
            .map(|row| row[0].as_ref().map(|number| number.parse().unwrap()))
            .collect()
    }

    /// Like [`run_sql`](Self::run_sql), but returns every cell as text.
    pub(crate) async fn query(&self, sql: &str) -> Vec<Vec<Option<String>>> {
        let Place::Server(database) = &self.place else {
            let mut connection = SqliteConnection::connect(&self.url).await.unwrap();
            let rows = sqlx::query(AssertSqlSafe(sql)).fetch_all(&mut connection);
            let cells =
                |row: SqliteRow| (0..row.len()).map(|cell| row.get_unchecked(cell)).collect();
            return rows.await.unwrap().into_iter().map(cells).collect();
        };
        database.query(sql).await.unwrap()
    }

    /// Sets the fencing token in the row of a record.
    pub(crate) async fn set_fence(&self, key: StockKey, fence: u64) {
        let sql = format!(
            "UPDATE product_stocks SET fence = {fence} WHERE variant_id = {}",
            key.variant_id
        );
        self.run_sql(&sql).await;
    }

    /// Both repositories that write to the database.
    pub(crate) fn both_repositories(&self) -> [Arc<dyn StockRepository>; 2] {
        [self.row_lock(), self.redlocked(&sim_locks())]
    }

    pub(crate) fn row_lock(&self) -> Arc<dyn StockRepository> {
        Arc::new(Engine::row_lock(self.store.clone()))
    }

    pub(crate) fn redlocked(&self, redlock: &Redlock) -> Arc<dyn StockRepository> {
        Arc::new(Engine::group_commit(
            self.leased.clone(),
            Some(redlock.clone()),
        ))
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
        StoreOptions {
            lease: DEFAULT_LEASE_TTL,
            ..StoreOptions::default()
        },
    )
    .await
}

/// Like [`leased`], with another lease time or number of connections.
pub(crate) async fn leased_with(url: &str, store_options: StoreOptions) -> Arc<Store> {
    store::open_with(
        &url.parse().unwrap(),
        StoreOptions {
            locking: Locking::Leases,
            ..store_options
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
    let builder = lock_builder().nodes(nodes);
    builder.build().unwrap()
}

/// A builder without nodes and restart guard.
pub(crate) fn lock_builder() -> redlock::Builder {
    Redlock::builder()
        .node_timeout(NODE_TIMEOUT)
        .restart_guard(RestartGuard::Off)
}

/// A lock manager with five new in-process nodes.
pub(crate) fn sim_locks() -> Redlock {
    locks_on(&sim_nodes())
}

/// Opens a database without migrating it.
pub(crate) async fn open(url: &str) -> Result<Arc<Store>, StoreError> {
    store::open(&url.parse::<DatabaseUrl>().unwrap()).await
}
