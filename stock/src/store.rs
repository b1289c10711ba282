//! The database: records, their log and the holds of orders, on MySQL, MariaDB or SQLite.
//!
//! The store reads and writes rows in transactions. The rules for changes are elsewhere. One statement reads or writes
//! any number of rows.

#![allow(
    clippy::missing_errors_doc,
    reason = "`StoreError` says what each error means"
)]

pub(crate) mod backup;
pub(crate) mod changes;
pub(crate) mod conflict;
mod connection;
pub(crate) mod creation;
mod due_holds;
pub mod error;
mod lists;
mod literals;
pub mod lock_nodes;
mod migrations;
mod mysql;
mod notes;
mod orders;
pub mod page;
mod pruning;
mod refusals;
mod rows;
pub(crate) mod skus;
mod sqlite;
mod statement;
mod statements;
mod timeout;
pub mod transaction;
pub mod url;

use std::sync::Arc;
use std::time::Duration;

use metrics::gauge;
use sqlx::Connection as _;
use sqlx::migrate::Migrator;
use sqlx::mysql::MySqlConnection;

use crate::domain::log::{Audit, LogEntry};
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::domain::request::RequestId;

use self::connection::Pool;
use self::rows::Row;
use self::statement::{Sql, Statement};

pub use self::error::StoreError;
pub use self::lock_nodes::LockNodes;
pub use self::page::{Filter, MAX_PAGE, Page, PageSize};
pub use self::transaction::Transaction;
pub use self::url::{DatabaseUrl, InvalidDatabaseUrl};

/// A database. If it stops answering, calls fail with [`StoreError::Unavailable`] after some seconds.
#[derive(Debug)]
pub struct Store {
    url: DatabaseUrl,
    writers: Pool,
    readers: Pool,
}

/// The settings of a database connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Access {
    /// The longest lease that any instance takes; 10 seconds by default. If a process is stopped, the server ends its
    /// transaction and unlocks its rows a second after that at the latest.
    pub lease: Duration,
    /// How writers are ordered. The default is row locks.
    pub writers: Writers,
    /// Most connections to a server; 32 by default.
    pub connections: u32,
}

/// How writers are ordered. This decides how long they wait for a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writers {
    /// Row locks only. Many writers may queue for a row.
    Queue,
    /// Leases. If a row is locked all the same, its writer has no lease or has lost it. Other writers do not wait long
    /// for the row, because they have other rows to write.
    HoldLeases,
}

impl Default for Access {
    fn default() -> Self {
        Self {
            lease: Duration::from_secs(10),
            writers: Writers::Queue,
            connections: 32,
        }
    }
}

/// Opens a database. Makes a SQLite file that is missing, but no tables: see [`Store::migrate`].
pub async fn open(url: &DatabaseUrl) -> Result<Arc<Store>, StoreError> {
    open_with(url, Access::default()).await
}

/// Like [`open`], with other settings.
pub async fn open_with(url: &DatabaseUrl, access: Access) -> Result<Arc<Store>, StoreError> {
    let [writers, readers] = match url {
        DatabaseUrl::MySql(url) => mysql::open(url, access).await?,
        DatabaseUrl::Sqlite(url) => sqlite::open(url).await?,
    };
    Ok(Arc::new(Store {
        url: url.clone(),
        writers,
        readers,
    }))
}

/// A record, and the sums of its log and its holds, at one moment. `None` if there is no such record.
pub async fn audit(store: &Store, key: StockKey) -> Result<Option<Audit>, StoreError> {
    let mut transaction = store.begin().await?;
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

/// A lock that only one instance can have: see [`Store::expiry_lock`]. It ends with its connection, also on drop.
#[derive(Debug)]
pub struct DatabaseLock(Option<MySqlConnection>);

impl DatabaseLock {
    /// Releases the lock.
    pub async fn end(self) {
        if let Some(connection) = self.0
            && let Err(error) = connection.close().await
        {
            tracing::debug!(%error, "cannot close the connection that holds a database lock");
        }
    }
}

impl Store {
    /// Its URL. `Display` hides the password.
    pub fn url(&self) -> &DatabaseUrl {
        &self.url
    }

    /// Creates or updates the tables, and finishes a migration that was cut off. Several processes may do so at once: the
    /// others wait for the first one.
    pub async fn migrate(&self) -> Result<(), StoreError> {
        let first = match self.check_migrations().await {
            // A newer version has migrated, and may still be at it.
            Ok(true) => return Ok(()),
            Err(error @ StoreError::NewerSchema { .. }) => return Err(error),
            Err(StoreError::OlderSchema { missing }) => Some(missing),
            Err(_) => Some(1),
            Ok(false) => None,
        };
        match &self.writers {
            Pool::MySql(pool, _) => mysql::migrate(pool).await,
            Pool::Sqlite(pool) => sqlite::migrate(pool, first).await,
        }
    }

    /// Whether an instance of this version can work here: the tables are right, and the server accepts writes.
    ///
    /// Migrations of newer versions are no reason to refuse, unless their names begin with `breaking`. True if there are any.
    pub async fn check_schema(&self) -> Result<bool, StoreError> {
        let is_newer = self.check_migrations().await?;
        // SQLite would wait for its turn to write.
        if let Pool::MySql(..) = &self.writers {
            // Uses a connection for reads, because those for writes may all wait for rows.
            let mut session = self.readers.session().await?;
            session
                .execute(Statement::new(&statements::TRY_TO_WRITE, []))
                .await?;
            session.back();
        }
        Ok(is_newer)
    }

    async fn check_migrations(&self) -> Result<bool, StoreError> {
        let migration = |row: &Row| {
            Ok((
                row.unsigned("version")?,
                row.string("description")?,
                row.unsigned("done")? != 0,
            ))
        };
        let found = self
            .find(Statement::new(&statements::MIGRATIONS, []), migration)
            .await?;
        let migrator: &Migrator = match &self.writers {
            Pool::MySql(..) => &migrations::MYSQL,
            Pool::Sqlite(_) => &migrations::SQLITE,
        };
        let known: Vec<_> = migrator
            .iter()
            .map(|migration| migration.version.cast_unsigned())
            .collect();
        let breaks = |(version, name, _): &(u64, String, bool)| {
            !known.contains(version) && name.starts_with("breaking")
        };
        if let Some((version, name, _)) = found.iter().find(|migration| breaks(migration)) {
            return Err(StoreError::NewerSchema {
                migration: format!("{version} {name}"),
            });
        }
        let is_newer = found.iter().any(|(version, ..)| !known.contains(version));
        gauge!("stock_schema_is_newer").set(f64::from(is_newer));
        match known.iter().find(|version| {
            !found
                .iter()
                .any(|(found, _, is_done)| found == *version && *is_done)
        }) {
            Some(&missing) => Err(StoreError::OlderSchema { missing }),
            None => Ok(is_newer),
        }
    }

    /// Opens a transaction that is going to write. If it is dropped without a commit, it is rolled back.
    pub async fn begin(&self) -> Result<Transaction, StoreError> {
        Ok(Transaction {
            session: self.writers.session().await?.begin().await?,
        })
    }

    /// Whether two transactions can be open at once.
    pub(crate) fn has_several_write_connections(&self) -> bool {
        self.write_connections() > 1
    }

    /// How many transactions can be open at once.
    pub(crate) fn write_connections(&self) -> usize {
        match &self.writers {
            Pool::MySql(pool, _) => pool.options().get_max_connections() as usize,
            Pool::Sqlite(_) => 1,
        }
    }

    /// All that a reading statement finds.
    async fn find<T>(
        &self,
        statement: Statement<'_>,
        read: fn(&Row) -> Result<T, StoreError>,
    ) -> Result<Vec<T>, StoreError> {
        let mut session = self.readers.session().await?;
        let found = session.all(statement).await?;
        session.back();
        found.iter().map(read).collect()
    }

    /// Executes a single statement that writes. Returns how many rows it has found.
    async fn execute(&self, statement: Statement<'_>) -> Result<u64, StoreError> {
        let mut session = self.writers.session().await?;
        let found = session.execute(statement).await?;
        session.back();
        Ok(found)
    }

    /// The row of a record, or `None` if there is none. Locks nothing.
    pub async fn read(&self, key: StockKey) -> Result<Option<StockRow>, StoreError> {
        Ok(self.read_many(&[key]).await?.pop())
    }

    /// The rows of those records that exist, sorted by key. Locks nothing.
    pub async fn read_many(&self, keys: &[StockKey]) -> Result<Vec<StockRow>, StoreError> {
        self.find(of_keys(&statements::READ, keys), rows::stock)
            .await
    }

    /// The log entries of these requests: those of one request together and in order. Locks nothing, so a request that is
    /// being carried out may appear a moment later.
    pub async fn find_requests(&self, ids: &[RequestId]) -> Result<Vec<LogEntry>, StoreError> {
        Ok(transaction::by_request(
            self.find(transaction::of_requests(ids), rows::entry)
                .await?,
        ))
    }

    /// Makes a record. All its units are available. A record that exists is left as it is.
    pub async fn create(
        &self,
        product_id: Id,
        key: StockKey,
        stock: Quantity,
    ) -> Result<Creation, StoreError> {
        if let Some(row) = self.read(key).await? {
            return Ok(Creation::Existing(row.record));
        }
        let mut transaction = self.begin().await?;
        let row = match transaction.create(product_id, key, stock).await {
            Ok(row) => row,
            Err(error) => {
                transaction.rollback().await;
                let row = if error.is_unique_violation() {
                    self.read(key).await?
                } else {
                    None
                };
                return row.map(|row| Creation::Existing(row.record)).ok_or(error);
            }
        };
        match transaction.commit().await {
            // This waits until the lost transaction has ended.
            Err(StoreError::Unknown(lost)) => match self.rewrite(key).await {
                Ok(Some(found)) if found.record.id == row.record.id => {}
                Ok(_) => return Err(*lost),
                Err(_) => return Err(StoreError::Unknown(lost)),
            },
            committed => committed?,
        }
        Ok(Creation::Created(row.record))
    }

    /// Writes a row as it is, and returns it. Other sessions can see a commit a moment before it is on the disk. The commit
    /// of this write reaches the disk after all those that could be seen before.
    async fn rewrite(&self, key: StockKey) -> Result<Option<StockRow>, StoreError> {
        let mut transaction = self.begin().await?;
        let row = transaction.lock_rows(&[key]).await?.pop();
        if let Some(row) = row {
            transaction.write(&[RowWrite::new(&row, row)]).await?;
        }
        transaction.commit().await?;
        Ok(row)
    }

    /// The lock nodes that the instances on this database have agreed on: `mine`, if there were none.
    pub async fn agree_on_lock_nodes(&self, mine: &LockNodes) -> Result<LockNodes, StoreError> {
        self.execute(of_nodes(&statements::AGREE, mine)).await?;
        let agreed = self
            .find(
                Statement::new(&statements::LOCK_NODES, []),
                rows::lock_nodes,
            )
            .await?
            .pop();
        agreed.ok_or_else(|| conflict::Cause::RowMissing.into())
    }

    /// Replaces the lock nodes that the instances on this database have agreed on.
    pub async fn adopt_lock_nodes(&self, mine: &LockNodes) -> Result<(), StoreError> {
        self.execute(of_nodes(&statements::ADOPT, mine))
            .await
            .map(drop)
    }

    /// The turn to unlock expired holds, among all instances on this database. `None` while another instance has it. Always
    /// granted for SQLite, where all instances are on one machine.
    pub async fn expiry_lock(&self) -> Result<Option<DatabaseLock>, StoreError> {
        match &self.url {
            DatabaseUrl::MySql(url) => {
                // Every instance comes here once a second, so the pools soon leave a silent address.
                let connection = mysql::choose_address(url, [&self.writers, &self.readers]).await?;
                mysql::expiry_lock(connection).await
            }
            DatabaseUrl::Sqlite(_) => Ok(Some(DatabaseLock(None))),
        }
    }

    /// The server's settings under which it may lose commits in a crash, each with its value and what is durable.
    pub async fn durability_warnings(&self) -> Result<Vec<String>, StoreError> {
        match &self.readers {
            Pool::MySql(pool, _) => mysql::durability_warnings(pool).await,
            Pool::Sqlite(_) => Ok(Vec::new()),
        }
    }

    /// Closes all connections, after the open transactions have ended.
    pub async fn close(&self) {
        self.readers.close().await;
        self.writers.close().await;
    }
}

/// A statement that finds records by their keys: the first one for a single record, else the second one.
fn of_keys([single, several]: &'static [Sql; 2], keys: &[StockKey]) -> Statement<'static> {
    let numbers = |key: &StockKey| [key.variant_id.get(), key.warehouse_id.get()];
    match keys {
        [key] => Statement::new(single, numbers(key).map(Into::into)),
        keys => Statement::new(several, []).rows(keys.iter().map(numbers)),
    }
}

fn of_nodes<'a>(sql: &'static Sql, nodes: &'a LockNodes) -> Statement<'a> {
    Statement::new(sql, [nodes.nodes.as_str().into(), nodes.max_ttl_ms.into()])
}
