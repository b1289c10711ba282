//! The SQLite file that is copied. Its rows are only read.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{bail, ensure};
use futures_util::stream::{Stream, StreamExt as _};
use sqlx::sqlite::{SqliteConnectOptions, SqliteConnection};
use sqlx::{AssertSqlSafe, ConnectOptions as _, Connection as _, Executor as _};

use super::ROWS_PER_BATCH;
use super::tables::{Cells, CopiedTable};
use crate::error_chain::chain;
use crate::store::StoreError;
use crate::store::db::migrations::{self, MigrationsSql, MigrationsTable, migrations_sql};
use crate::store::db::row::Row;
use crate::store::db::statement::Sql;
use crate::store::url::shown_path;

const SELECT_SCHEMA_VERSION: MigrationsSql =
    migrations_sql!("SELECT COALESCE(MAX(version), 0) FROM", "");

const SELECT_LAST_ROW_ID: &str =
    "SELECT COALESCE((SELECT seq FROM sqlite_sequence WHERE name = ?), 0)";

/// Returns a value that changes whenever another connection commits.
const SELECT_DATA_VERSION: &str = "PRAGMA data_version";

/// Fails if another connection has the file open with a write-ahead log, as even an idle instance
/// does.
const PROBE_EXCLUSIVE_FILE_LOCK: &str =
    "PRAGMA locking_mode = EXCLUSIVE; SELECT COUNT(*) FROM sqlite_schema";

/// How long to wait for another program to close the file.
const EXCLUSIVE_LOCK_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Source {
    file: PathBuf,
    pub(super) reader: SqliteConnection,
    pub(super) detector: ChangeDetector,
}

/// Detects changes to the file. It needs its own connection, because a connection with an open read
/// does not see them.
#[derive(Debug)]
pub(super) struct ChangeDetector {
    connection: SqliteConnection,
    first_version: i64,
}

impl Source {
    /// Fails unless the file is unused, and has exactly the tables of this version.
    pub(super) async fn open(file: &Path) -> anyhow::Result<Self> {
        ensure!(file.is_file(), "there is no file {}", shown_path(file));
        ensure_unused(file).await?;
        // Buffer a whole batch of rows, so that the driver's thread reads the next batch while the
        // server writes the previous one.
        let options = SqliteConnectOptions::new()
            .filename(file)
            .read_only(true)
            .row_buffer_size(ROWS_PER_BATCH);
        let mut connection = options.connect().await?;
        let first_version = sqlx::query_scalar(SELECT_DATA_VERSION);
        let first_version = first_version.fetch_one(&mut connection).await?;
        let mut reader = options.connect().await?;
        check_schema(&mut reader, file).await?;
        let detector = ChangeDetector {
            connection,
            first_version,
        };
        Ok(Self {
            file: file.to_owned(),
            reader,
            detector,
        })
    }

    /// Fails if the file has changed since it was opened, or if an instance has started on it.
    pub(super) async fn close_and_ensure_unchanged(mut self) -> anyhow::Result<()> {
        self.detector.ensure_unchanged().await?;
        self.detector.connection.close().await?;
        self.reader.close().await?;
        ensure_unused(&self.file).await
    }

    /// The number of rows in these tables.
    pub(super) async fn count_rows(&mut self, tables: &[CopiedTable]) -> anyhow::Result<u64> {
        let mut rows = 0;
        for table in tables {
            let count = format!("SELECT COUNT(*) FROM `{}`", table.name);
            rows += self.query_number(&count).await?;
        }
        Ok(rows)
    }

    /// Returns the highest id that the table has ever assigned, even if that row has since been
    /// deleted. Returns 0 if the table does not generate ids.
    pub(super) async fn highest_assigned_row_id(&mut self, table: &str) -> anyhow::Result<u64> {
        let number = sqlx::query_scalar(SELECT_LAST_ROW_ID).bind(table);
        Ok(number.fetch_one(&mut self.reader).await?)
    }

    /// Runs a query that returns a single number.
    pub(super) async fn query_number(&mut self, text: &str) -> anyhow::Result<u64> {
        let number = sqlx::query_scalar(AssertSqlSafe(text));
        Ok(number.fetch_one(&mut self.reader).await?)
    }
}

impl ChangeDetector {
    /// Fails if the file was changed since it was opened.
    pub(super) async fn ensure_unchanged(&mut self) -> anyhow::Result<()> {
        let version = sqlx::query_scalar(SELECT_DATA_VERSION);
        let version: i64 = version.fetch_one(&mut self.connection).await?;
        ensure!(
            version == self.first_version,
            "the source has changed since the copy started; stop all instances that use it, and \
             run `stock copy` again"
        );
        Ok(())
    }
}

/// Streams all rows of a table in batches, from a single snapshot.
pub(super) fn read_batches<'a>(
    reader: &'a mut SqliteConnection,
    table: &'a CopiedTable,
) -> impl Stream<Item = Result<Vec<Cells>, StoreError>> + Unpin + 'a {
    let rows = reader.fetch(AssertSqlSafe(table.select_all_from_source_sql()));
    let rows = rows.map(|row| table.parse_row(&Row::Sqlite(row?)));
    rows.chunks(ROWS_PER_BATCH)
        .map(|rows| rows.into_iter().collect())
}

/// Fails if the file is in use, because an instance running on it would sell the same units as the
/// instances on the copy.
async fn ensure_unused(file: &Path) -> anyhow::Result<()> {
    let options = SqliteConnectOptions::new().filename(file);
    let mut connection = options
        .busy_timeout(EXCLUSIVE_LOCK_TIMEOUT)
        .connect()
        .await?;
    let read = connection.execute(PROBE_EXCLUSIVE_FILE_LOCK).await;
    connection.close().await?;
    match read.map_err(StoreError::from) {
        Ok(_) => {}
        Err(StoreError::Conflict(_)) => bail!(
            "the source is in use; stop all instances and other programs on it first. \
             For a rehearsal, copy a file that `stock backup` has written"
        ),
        // The check for other users of the file could not run. Only warn, because the check needs
        // write permission on the file, and copying a read-only file must work.
        Err(error) => {
            tracing::warn!(error = %chain(&error), "cannot check whether an instance is still using the source");
        }
    }
    Ok(())
}

async fn check_schema(reader: &mut SqliteConnection, file: &Path) -> anyhow::Result<()> {
    let table = MigrationsTable::of_sqlite(reader).await?;
    let found = sqlx::query_scalar(table.sql(&SELECT_SCHEMA_VERSION).sqlite)
        .fetch_one(reader)
        .await;
    let found: u64 = match found.map_err(StoreError::from) {
        Err(StoreError::MissingTable(_)) => {
            bail!(
                "the source has no stock tables; a file that was copied while the database \
                 was in use can be empty"
            )
        }
        found => found?,
    };
    let known = migrations::SQLITE_MIGRATIONS.len() as u64;
    ensure!(
        found >= known,
        "the source's tables are from an older version; first run `stock migrate --database-url sqlite:{}`",
        shown_path(file)
    );
    ensure!(
        found == known,
        "the source was migrated by a newer version of stock; copy it with that version"
    );
    Ok(())
}
