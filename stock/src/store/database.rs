//! Opens a database, and runs statements on its connections. Each table adds its own methods.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::SystemTime;

use tokio::sync::{Mutex, watch};

use super::db::commits::DataLossSignal;
use super::db::lock::DatabaseLock;
use super::db::mysql;
use super::db::options::StoreOptions;
use super::db::pool::Pool;
use super::db::row::Row;
#[cfg(feature = "service")]
use super::db::sqlite;
use super::db::statement::Statement;
use super::shared_query::SharedQuery;
use super::watermark::LogWatermark;
use super::{DatabaseUrl, Page, PageSize, StoreError, Transaction};
use crate::domain::hold::Hold;
use crate::domain::hold_row::HoldRow;
use crate::domain::log::Audit;
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::{StockRecord, StockRow};
use crate::domain::request::{OrderId, Request};
use crate::domain::sku::{Sku, SkuBinding};

/// A database. If it stops responding, calls fail with [`StoreError::Unavailable`] after some
/// seconds.
#[derive(Debug)]
pub struct Store {
    pub(super) url: DatabaseUrl,
    pub(super) transactions: Pool,
    /// For single statements outside of a transaction.
    pub(super) reads: Pool,
    pub(super) shared: SharedQueries,
    /// Set once this process has seen an order with a record outside the default warehouse.
    pub(crate) has_holds_in_other_warehouses: AtomicBool,
    pub(super) data_loss: DataLossSignal,
    /// The furthest point in the log that this process has seen, used to detect lost changes.
    pub(super) log_watermark: Mutex<LogWatermark>,
}

/// The queries that requests run outside their transaction. Concurrent requests share each one.
#[derive(Debug, Default)]
pub(super) struct SharedQueries {
    pub(super) records: SharedQuery<StockKey, HashSet<StockKey>>,
    pub(super) rows: SharedQuery<StockKey, HashMap<StockKey, StockRow>>,
    pub(super) records_of_variants: SharedQuery<Id, Vec<StockKey>>,
    pub(super) variants_of_skus: SharedQuery<Sku, HashMap<Sku, SkuBinding>>,
    pub(super) skus_of_variants: SharedQuery<Id, HashMap<Id, SkuBinding>>,
    pub(super) holds_of_requests: SharedQuery<Arc<Request>, HashMap<OrderId, Vec<HoldRow>>>,
    pub(super) holds_of_orders: SharedQuery<OrderId, Vec<HoldRow>>,
    pub(super) holds: SharedQuery<(u64, OrderId), HashMap<(u64, OrderId), Hold>>,
    pub(super) fence: SharedQuery<u64, ()>,
}

/// Opens a database. A missing SQLite file is created, but its tables are not: see
/// [`Store::migrate`].
pub async fn open(url: &DatabaseUrl) -> Result<Arc<Store>, StoreError> {
    open_with(url, StoreOptions::default()).await
}

/// Like [`open`], with other settings.
pub async fn open_with(
    url: &DatabaseUrl,
    store_options: StoreOptions,
) -> Result<Arc<Store>, StoreError> {
    let data_loss = DataLossSignal::default();
    let pools = Pool::open(url, store_options, &data_loss).await?;
    Ok(store_with_pools(url, pools, data_loss))
}

/// Like [`open`], but never creates or modifies a SQLite file, so it is safe to use on a backup.
#[cfg(feature = "service")]
pub(crate) async fn open_for_reading(url: &DatabaseUrl) -> Result<Arc<Store>, StoreError> {
    let DatabaseUrl::Sqlite(file) = url else {
        return open(url).await;
    };
    let pool = sqlite::open_read_only(file).await?;
    let pools = Pool::from_sqlite([pool.clone(), pool]);
    Ok(store_with_pools(url, pools, DataLossSignal::default()))
}

fn store_with_pools(url: &DatabaseUrl, pools: [Pool; 2], data_loss: DataLossSignal) -> Arc<Store> {
    let [transactions, reads] = pools;
    Arc::new(Store {
        url: url.clone(),
        transactions,
        reads,
        shared: SharedQueries::default(),
        has_holds_in_other_warehouses: AtomicBool::new(false),
        data_loss,
        log_watermark: Mutex::default(),
    })
}

/// Returns a consistent snapshot of a record and the sums of its log and its holds, or `None` if
/// there is no such record.
pub async fn audit(store: &Store, key: StockKey) -> Result<Option<Audit>, StoreError> {
    let session = store.begin().await?.session.allow_read_only_server();
    let mut transaction = Transaction::new(session);
    let Some(row) = transaction.lock_rows(&[key]).await?.pop() else {
        transaction.rollback().await;
        return Ok(None);
    };
    let log = transaction.log_summary(row.record.id).await?;
    let holds = transaction.holds_sum(row.record.id).await?;
    transaction.rollback().await;
    Ok(Some(Audit {
        record: row.record,
        pruned_version: row.pruned_version,
        held: row.held,
        holds,
        log,
    }))
}

/// The result of [`Store::create`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Creation {
    /// The record is new.
    Created(StockRecord),
    /// The record existed, and is unchanged.
    Existing(StockRecord),
}

impl Store {
    /// The database's URL. `Display` hides the password.
    pub fn url(&self) -> &DatabaseUrl {
        &self.url
    }

    /// False while the instance waits for the operator to say which host to use.
    pub(crate) fn has_chosen_host(&self) -> bool {
        match &self.reads {
            Pool::MySql(server) => server.server_name().is_some(),
            Pool::Sqlite(..) => true,
        }
    }

    /// Returns a receiver that is notified whenever the database may have lost changes.
    pub(crate) fn subscribe_to_data_loss(&self) -> watch::Receiver<()> {
        self.data_loss.subscribe()
    }

    /// Opens a transaction that is going to write. If it is dropped without a commit, it is rolled
    /// back.
    pub async fn begin(&self) -> Result<Transaction, StoreError> {
        let session = self.transactions.acquire_session().await?;
        Ok(Transaction::new(session.begin().await?))
    }

    /// Whether two transactions can be open at once.
    pub(crate) fn has_several_write_connections(&self) -> bool {
        self.max_write_connections() > 1
    }

    /// How many transactions can be open at once.
    pub(crate) fn max_write_connections(&self) -> usize {
        self.transactions.connection_limit()
    }

    /// Runs a query on the read pool, and converts each row of the result with `read`.
    pub(super) async fn query_rows<T>(
        &self,
        statement: Statement<'_>,
        read: impl Fn(&Row) -> Result<T, StoreError>,
    ) -> Result<Vec<T>, StoreError> {
        let mut session = self.reads.acquire_session().await?;
        let found = session.fetch_all(statement).await?;
        session.return_to_pool();
        found.iter().map(read).collect()
    }

    /// Runs a query whose last parameter is its row limit, and returns a page. The limit is one
    /// more than the page size, to find out whether another page follows.
    pub(super) async fn query_page<T, Cursor>(
        &self,
        statement: Statement<'_>,
        size: PageSize,
        read: fn(&Row) -> Result<T, StoreError>,
        cursor: fn(&T) -> Cursor,
    ) -> Result<Page<T, Cursor>, StoreError> {
        let found = self
            .query_rows(statement.bind(u64::from(size.get()) + 1), read)
            .await?;
        Ok(Page::new(found, size, cursor))
    }

    /// Executes a single statement in a transaction. Returns the number of rows it matched.
    pub(super) async fn execute_in_transaction(
        &self,
        statement: Statement<'_>,
    ) -> Result<u64, StoreError> {
        let mut session = self.transactions.acquire_session().await?.begin().await?;
        let found = session.execute(statement).await?;
        session.commit().await?;
        Ok(found)
    }

    /// Executes and commits a statement in one round trip. It takes a connection of the read pool,
    /// so it works even if all write connections are waiting for locked rows.
    pub(super) async fn execute_in_one_round_trip(
        &self,
        statement: Statement<'_>,
    ) -> Result<(), StoreError> {
        let mut session = self.reads.acquire_session().await?;
        session.execute(statement).await?;
        session.return_to_pool();
        Ok(())
    }

    /// The current time on the database's clock. All stored timestamps come from that clock, so
    /// ages must be measured against it too. SQLite uses the clock of this machine.
    pub(crate) async fn database_time(&self) -> Result<SystemTime, StoreError> {
        let mut session = self.reads.acquire_session().await?;
        let now = session.database_time().await?;
        session.return_to_pool();
        Ok(now)
    }

    /// Tries to take the lock that lets only one instance on this database unlock expired holds.
    /// Returns `None` while another instance holds it. The lock is always granted for SQLite, where
    /// all instances are on one machine.
    pub async fn expiry_lock(&self) -> Result<Option<DatabaseLock>, StoreError> {
        match &self.transactions {
            Pool::MySql(server) => mysql::try_hold_expiry_lock(&server.current_host_pool()?).await,
            Pool::Sqlite(..) => Ok(Some(DatabaseLock(None))),
        }
    }

    /// Lists the server settings that could lose commits in a crash, each with its current value
    /// and the value that is durable.
    pub async fn durability_warnings(&self) -> Result<Vec<String>, StoreError> {
        match &self.reads {
            Pool::MySql(server) => mysql::durability_warnings(&server.current_host_pool()?).await,
            Pool::Sqlite(..) => Ok(Vec::new()),
        }
    }

    /// Closes all connections, after the open transactions have ended.
    pub async fn close(&self) {
        self.reads.close().await;
        self.transactions.close().await;
    }
}

// These tests live inside the crate because they use private items. They need a database server.
#[cfg(all(test, feature = "server-tests"))]
mod tests {
    mod servers;
}
