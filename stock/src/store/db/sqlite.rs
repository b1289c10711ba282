//! A SQLite file: the embedded default, with the same guarantees on one machine.

mod checkpoint;
pub(super) mod packed;

use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use sqlx::Connection as _;
use sqlx::migrate::{Migrate as _, MigrateError, Migration};
use sqlx::sqlite::{
    SqliteConnectOptions, SqliteConnection, SqliteJournalMode, SqlitePool, SqlitePoolOptions,
    SqliteSynchronous,
};
use tempfile::NamedTempFile;

use self::checkpoint::LogLimiter;
use super::migrations::{self, MigrationsTable};
use super::url::SqliteUrl;
use crate::store::StoreError;

/// Takes SQLite's write lock up front. Otherwise a transaction that reads and then writes would
/// fail if another one wrote in between.
pub(super) const BEGIN_IMMEDIATE: &str = "BEGIN IMMEDIATE";

/// How long to wait for a writer in another process.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);

/// How long to wait for a free connection.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(10);

const MAX_READ_CONNECTIONS: u32 = 4;

/// Opens or creates a file. Returns the pool for writes and the pool for reads.
///
/// Writers in this process take turns on a single connection, because SQLite makes waiting writers
/// poll, and some of them would starve.
pub(in crate::store) async fn open(url: &SqliteUrl) -> Result<[SqlitePool; 2], StoreError> {
    // Ignore a failure, because SQLite reports it better, or another process has created the file.
    let _ = create_private_file_if_missing(&url.path);
    let options = SqliteConnectOptions::new()
        .filename(&url.path)
        .create_if_missing(true)
        .busy_timeout(BUSY_TIMEOUT)
        .journal_mode(SqliteJournalMode::Wal)
        // Sync at every commit. Otherwise a power failure loses the commits since the last
        // checkpoint.
        .synchronous(SqliteSynchronous::Full)
        // Use a full fsync on macOS, where a plain fsync leaves the data in the disk's cache.
        .pragma("fullfsync", "ON")
        .pragma("journal_size_limit", checkpoint::MAX_LOG_BYTES.to_string());
    let options = match url.max_pages {
        Some(pages) => options.pragma("max_page_count", pages.to_string()),
        None => options,
    };
    // Open the writer before the readers, because it creates the file and turns WAL on.
    let writer = open_write_pool(&options).await?;
    let readers = SqlitePoolOptions::new()
        .acquire_timeout(ACQUIRE_TIMEOUT)
        .max_connections(MAX_READ_CONNECTIONS);
    Ok([writer, readers.connect_lazy_with(options)])
}

/// Creates an empty file that only its owner can read. SQLite gives its side files the same mode.
///
/// NOTE: the file must be closed before it has its name, because closing a file releases all the
/// locks that SQLite has on it in this process.
fn create_private_file_if_missing(path: &Path) -> io::Result<()> {
    let is_url = path.to_string_lossy().starts_with("file:");
    if let Some(folder) = path.parent().filter(|_| !is_url && !path.exists()) {
        NamedTempFile::new_in(folder)?
            .into_temp_path()
            .persist_noclobber(path)?;
    }
    Ok(())
}

/// Opens a file that exists, and leaves its journal mode as it is.
#[cfg(feature = "service")]
pub(in crate::store) async fn open_read_only(url: &SqliteUrl) -> Result<SqlitePool, StoreError> {
    let options = SqliteConnectOptions::new()
        .filename(&url.path)
        .read_only(true)
        .busy_timeout(BUSY_TIMEOUT);
    Ok(SqlitePool::connect_with(options).await?)
}

/// Opens the write connection. SQLite does not wait for other processes while it enables WAL, so if
/// several processes open a new file at once, all but one have to retry.
async fn open_write_pool(options: &SqliteConnectOptions) -> Result<SqlitePool, StoreError> {
    let until = Instant::now() + BUSY_TIMEOUT;
    loop {
        let limiter = LogLimiter::new(options.get_filename());
        let pool = SqlitePoolOptions::new()
            .after_release(move |connection, _| {
                Box::pin(limiter.clone().truncate_if_long(connection))
            })
            .acquire_timeout(ACQUIRE_TIMEOUT)
            .max_connections(1);
        match pool
            .connect_with(options.clone())
            .await
            .map_err(StoreError::from)
        {
            Err(StoreError::Conflict(_)) if Instant::now() < until => {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            result => return result,
        }
    }
}

/// Runs the migrations starting at `first`. If `first` is `None`, only verifies the checksums of
/// those that have already run.
///
/// Each migration commits together with its row in the migrations table, so an interrupted one
/// leaves no trace.
pub(in crate::store) async fn migrate(
    writer: &SqlitePool,
    first: Option<u64>,
) -> Result<(), StoreError> {
    let mut connection = writer.acquire().await?;
    let migrated = apply_migrations(&mut connection, first).await;
    if migrated.is_err() {
        // Keep the connection out of the pool, because the failed migration may have left a
        // transaction open.
        connection.close_on_drop();
    }
    migrated
}

async fn apply_migrations(
    connection: &mut SqliteConnection,
    first: Option<u64>,
) -> Result<(), StoreError> {
    let Some(first) = first else {
        let table = MigrationsTable::of_sqlite(connection).await?;
        verify_applied_versions(connection, table).await?;
        return Ok(());
    };
    for migration in &*migrations::SQLITE_MIGRATIONS {
        if migration.version.cast_unsigned() < first {
            continue;
        }
        // Retry for as long as the file is locked. Each attempt waits some seconds, but another
        // process may need longer to migrate a large table.
        while let Err(error) = apply_migration(connection, migration).await {
            if !matches!(error, StoreError::Conflict(_)) {
                return Err(error);
            }
            tracing::warn!("another process is writing to the database; waiting to migrate it");
        }
    }
    Ok(())
}

/// Does nothing if another process has run the migration meanwhile.
async fn apply_migration(
    connection: &mut SqliteConnection,
    migration: &Migration,
) -> Result<(), StoreError> {
    let mut transaction = connection.begin_with(BEGIN_IMMEDIATE).await?;
    migrations::pause_at_failpoint("before", migration).await;
    let table = MigrationsTable::of_sqlite(&mut transaction).await?;
    let applied = verify_applied_versions(&mut transaction, table).await?;
    if !applied.contains(&migration.version) {
        transaction.apply(table.name(), migration).await?;
    }
    migrations::pause_at_failpoint("during", migration).await;
    transaction.commit().await?;
    migrations::pause_at_failpoint("after", migration).await;
    Ok(())
}

/// Returns the versions of the migrations that have run. Fails if one has been edited since.
async fn verify_applied_versions(
    connection: &mut SqliteConnection,
    table: MigrationsTable,
) -> Result<Vec<i64>, MigrateError> {
    connection.ensure_migrations_table(table.name()).await?;
    if let Some(version) = connection.dirty_version(table.name()).await? {
        return Err(MigrateError::Dirty(version));
    }
    let applied = connection.list_applied_migrations(table.name()).await?;
    for migration in &*migrations::SQLITE_MIGRATIONS {
        if let Some(row) = applied.iter().find(|row| row.version == migration.version) {
            migrations::verify_checksum(migration, &row.checksum)?;
        }
    }
    Ok(applied.iter().map(|row| row.version).collect())
}

#[cfg(test)]
mod tests {
    use sqlx::Row as _;

    use super::*;

    /// Durability depends on these settings. They must hold for every connection that writes, also
    /// for later ones.
    #[tokio::test]
    async fn every_sqlite_write_connection_uses_wal_and_full_sync() {
        let folder = tempfile::TempDir::new().unwrap();
        let url = SqliteUrl::new(folder.path().join("stock.db"));
        let [writer, _] = open(&url).await.unwrap();
        for _ in 0..2 {
            let mut connection = writer.acquire().await.unwrap();
            let mut ask = async |pragma: &'static str| {
                sqlx::query(pragma)
                    .fetch_one(&mut *connection)
                    .await
                    .unwrap()
            };
            assert_eq!(ask("PRAGMA journal_mode").await.get::<String, _>(0), "wal");
            assert_eq!(
                ask("PRAGMA synchronous").await.get::<i64, _>(0),
                2,
                "2 is FULL"
            );
            assert_eq!(ask("PRAGMA fullfsync").await.get::<i64, _>(0), 1);
            assert_eq!(ask("PRAGMA busy_timeout").await.get::<i64, _>(0), 5_000);
            connection.close_on_drop();
        }
    }
}
