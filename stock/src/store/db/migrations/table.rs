//! Chooses the table that lists the applied migrations.
//!
//! A program that embeds the library may use sqlx's default table for migrations of its own, so a
//! new database gets another one. A database from 0.2.0 or older keeps sqlx's, so that its grants
//! and older instances go on working. Loading a dump can change the choice, so it is never cached.

use sqlx::{Executor as _, MySqlConnection, SqliteConnection};

use crate::store::db::statement::Sql;

/// sqlx's table is ours if each of these queries, in this order, returns a row.
///
/// The first one asks the catalogue, because a server tells a user with grants on single tables
/// that access to a missing table is denied.
pub(in crate::store) static SIGNS_OF_SQLX_TABLE: [Sql; 2] = [
    Sql {
        mysql: "SELECT 1 FROM information_schema.tables
            WHERE table_schema = DATABASE() AND table_name = '_sqlx_migrations'",
        sqlite: "SELECT 1 FROM sqlite_schema WHERE name = '_sqlx_migrations'",
    },
    Sql::portable(
        "SELECT 1 FROM _sqlx_migrations WHERE version = 1 AND description = 'product stocks'",
    ),
];

/// The table that has our migrations, or will get them.
#[derive(Debug, Clone, Copy)]
pub(in crate::store) enum MigrationsTable {
    Stock,
    /// Wins if both tables are ours, because an old dump has then been loaded.
    Sqlx,
}

/// A statement for each of the two tables.
#[derive(Debug)]
pub(in crate::store) struct MigrationsSql {
    pub(in crate::store) stock: Sql,
    pub(in crate::store) sqlx: Sql,
}

/// Builds a [`MigrationsSql`] from the text before and after the table's name.
macro_rules! migrations_sql {
    ($before:literal, $after:literal) => {
        MigrationsSql {
            stock: Sql::portable(concat!($before, " stock_migrations ", $after)),
            sqlx: Sql::portable(concat!($before, " _sqlx_migrations ", $after)),
        }
    };
}
pub(in crate::store) use migrations_sql;

impl MigrationsTable {
    pub(in crate::store) async fn of_mysql(connection: &mut MySqlConnection) -> sqlx::Result<Self> {
        for sign in &SIGNS_OF_SQLX_TABLE {
            if connection.fetch_all(sign.mysql).await?.is_empty() {
                return Ok(Self::Stock);
            }
        }
        Ok(Self::Sqlx)
    }

    pub(in crate::store) async fn of_sqlite(
        connection: &mut SqliteConnection,
    ) -> sqlx::Result<Self> {
        for sign in &SIGNS_OF_SQLX_TABLE {
            if connection.fetch_all(sign.sqlite).await?.is_empty() {
                return Ok(Self::Stock);
            }
        }
        Ok(Self::Sqlx)
    }

    pub(in crate::store) fn name(self) -> &'static str {
        match self {
            Self::Stock => "stock_migrations",
            Self::Sqlx => "_sqlx_migrations",
        }
    }

    /// Returns the statement for this table.
    pub(in crate::store) fn sql(self, sql: &'static MigrationsSql) -> &'static Sql {
        match self {
            Self::Stock => &sql.stock,
            Self::Sqlx => &sql.sqlx,
        }
    }
}
