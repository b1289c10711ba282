//! Brings the tables up to date, and checks that this version can work with them.

use metrics::gauge;
use sqlx::migrate::MigrateError;

use super::db::migrations::{self, MigrationsSql, MigrationsTable, migrations_sql};
use super::db::pool::Pool;
use super::db::row::Row;
use super::db::statement::{Sql, Statement};
use super::db::{mysql, sqlite};
use super::{Store, StoreError};

/// The `version` of the row in the migrations table that marks an unfinished `stock copy`.
pub(super) const COPY_MARK_VERSION: u64 = 0;

/// An update that matches no rows. A server that rejects writes still rejects it.
pub(super) const NO_OP_WRITE_PROBE: Sql =
    Sql::portable("UPDATE stock_lock_nodes SET id = id WHERE id = 0");

/// Selects the migrations that were started, whether or not they finished.
const SELECT_MIGRATIONS: MigrationsSql =
    migrations_sql!("SELECT version, description, success + 0 AS done FROM", "");

/// A row of the migrations table: a migration that was started, and may have finished.
struct MigrationRow {
    version: u64,
    name: String,
    is_done: bool,
}

impl Store {
    /// How many of this version's migrations are done. 0 if the database has no tables of this
    /// program.
    #[cfg(feature = "service")]
    pub(crate) async fn schema_version(&self) -> Result<u64, StoreError> {
        match self.check_migrations_and_detect_newer().await {
            Ok(_) => Ok(migrations::SQLITE_MIGRATIONS.len() as u64),
            Err(StoreError::OlderSchema { missing }) => Ok(missing - 1),
            Err(StoreError::MissingTable(_)) => Ok(0),
            Err(error) => Err(error),
        }
    }

    /// Creates or updates the tables, and finishes an interrupted migration. Several processes may
    /// do so at once: the others wait for the first one.
    pub async fn migrate(&self) -> Result<(), StoreError> {
        let first = match self.check_migrations_and_detect_newer().await {
            // Do nothing if a newer version has migrated the tables. That version may still be
            // migrating.
            Ok(true) => return Ok(()),
            Err(error @ (StoreError::NewerSchema { .. } | StoreError::Migration(_))) => {
                return Err(error);
            }
            Err(StoreError::OlderSchema { missing }) => Some(missing),
            Err(_) => Some(1),
            Ok(false) => None,
        };
        match &self.transactions {
            Pool::MySql(server) => match mysql::migrate(server).await {
                Err(StoreError::ReadOnly(_)) if first.is_none() => Ok(()),
                migrated => migrated,
            },
            Pool::Sqlite(pool, _) => sqlite::migrate(pool, first).await,
        }
    }

    /// Whether an instance of this version can work here: the tables are right, and the server
    /// accepts writes.
    ///
    /// Migrations from newer versions are accepted, unless their names start with `breaking`.
    /// Returns true if there are any such newer migrations.
    pub async fn check_schema(&self) -> Result<bool, StoreError> {
        let is_newer = self.check_migrations_and_detect_newer().await?;
        self.probe_mysql_with_no_op_write().await?;
        Ok(is_newer)
    }

    /// Fails if the server rejects writes. Changes nothing.
    pub(super) async fn probe_mysql_with_no_op_write(&self) -> Result<(), StoreError> {
        // Skip the trial on SQLite, where it would have to wait behind the real writes.
        if let Pool::MySql(..) = &self.transactions {
            self.execute_in_one_round_trip(Statement::new(&NO_OP_WRITE_PROBE, []))
                .await?;
        }
        Ok(())
    }

    /// The table that has our migrations, or will get them.
    pub(super) async fn migrations_table(&self) -> Result<MigrationsTable, StoreError> {
        for sign in &migrations::SIGNS_OF_SQLX_TABLE {
            let rows = self.query_rows(Statement::new(sign, []), |_| Ok(()));
            if rows.await?.is_empty() {
                return Ok(MigrationsTable::Stock);
            }
        }
        Ok(MigrationsTable::Sqlx)
    }

    /// The part of [`check_schema`](Self::check_schema) that only reads.
    pub(crate) async fn check_migrations_and_detect_newer(&self) -> Result<bool, StoreError> {
        let table = self.migrations_table().await?;
        let select = Statement::new(table.sql(&SELECT_MIGRATIONS), []);
        let found = self.query_rows(select, parse_migration_row).await?;
        if found.iter().any(|row| row.version == COPY_MARK_VERSION) {
            let reason = "a `stock copy` into it is unfinished; run that command again";
            return Err(MigrateError::Source(reason.into()).into());
        }
        let embedded = match &self.transactions {
            Pool::MySql(..) => &migrations::MYSQL_MIGRATIONS,
            Pool::Sqlite(..) => &migrations::SQLITE_MIGRATIONS,
        };
        let known: Vec<_> = embedded
            .iter()
            .map(|migration| migration.version.cast_unsigned())
            .collect();
        let newer = || found.iter().filter(|row| !known.contains(&row.version));
        if let Some(MigrationRow { version, name, .. }) =
            newer().find(|row| row.name.starts_with("breaking"))
        {
            return Err(StoreError::NewerSchema {
                migration: format!("{version} {name}"),
            });
        }
        let is_newer = newer().next().is_some();
        gauge!("stock_schema_is_newer").set(f64::from(is_newer));
        let is_done = |version: u64| {
            found
                .iter()
                .any(|row| row.version == version && row.is_done)
        };
        match known.iter().find(|version| !is_done(**version)) {
            Some(&missing) => Err(StoreError::OlderSchema { missing }),
            None => Ok(is_newer),
        }
    }
}

fn parse_migration_row(row: &Row) -> Result<MigrationRow, StoreError> {
    Ok(MigrationRow {
        version: row.unsigned("version")?,
        name: row.string("description")?,
        is_done: row.unsigned("done")? != 0,
    })
}
