//! The migrations, embedded in the program.
//!
//! `sqlx::migrate!` would do the same, but using that macro makes cargo build sqlx and SQLite a
//! second time.

mod table;

use std::sync::LazyLock;

use sha2::{Digest as _, Sha384};
use sqlx::migrate::{MigrateError, Migration, MigrationType};
use sqlx::{AssertSqlSafe, SqlSafeStr as _};

pub(in crate::store) use self::table::{
    MigrationsSql, MigrationsTable, SIGNS_OF_SQLX_TABLE, migrations_sql,
};
use crate::failpoint;

/// The files of this name in `migrations/mysql` and `migrations/sqlite`.
macro_rules! migration_files {
    ($name:literal) => {
        MigrationFiles {
            name: $name,
            mysql: include_str!(concat!("../../../migrations/mysql/", $name, ".sql")),
            sqlite: include_str!(concat!("../../../migrations/sqlite/", $name, ".sql")),
        }
    };
}

/// Every migration, in order.
///
/// NOTE: a file for MySQL must have one statement, because MySQL cannot roll back half of a file.
/// The statement adds something with a name (a table, columns, an index), or writes rows. Add an
/// index with `ALTER TABLE … ADD INDEX name`: `CREATE INDEX` needs a privilege that the service's
/// user does not have.
const ALL_MIGRATIONS: &[MigrationFiles] = &[
    migration_files!("0001_product_stocks"),
    migration_files!("0002_product_stock_logs"),
    migration_files!("0003_stock_holds"),
    migration_files!("0004_stock_lock_nodes"),
    migration_files!("0005_stock_holds_lapsed"),
    migration_files!("0006_product_stock_logs_notes"),
    migration_files!("0007_stock_skus"),
    migration_files!("0008_product_stocks_warehouse"),
    migration_files!("0009_stock_holds_open"),
    migration_files!("0010_stock_feed"),
    migration_files!("0011_stock_instances"),
    migration_files!("0012_stock_holds_totals"),
    migration_files!("0013_stock_holds_live"),
    migration_files!("0014_stock_customer_orders"),
    migration_files!("0015_product_stock_logs_lost_lines"),
    migration_files!("0016_stock_former_skus"),
    migration_files!("0017_stock_facts"),
    migration_files!("0018_product_stocks_baseline"),
];

pub(in crate::store) static MYSQL_MIGRATIONS: LazyLock<Vec<Migration>> =
    LazyLock::new(|| in_dialect(|files| files.mysql));
pub(in crate::store) static SQLITE_MIGRATIONS: LazyLock<Vec<Migration>> =
    LazyLock::new(|| in_dialect(|files| files.sqlite));

/// One migration in both dialects.
struct MigrationFiles {
    name: &'static str,
    mysql: &'static str,
    sqlite: &'static str,
}

fn in_dialect(dialect: fn(&MigrationFiles) -> &'static str) -> Vec<Migration> {
    let migrations = (1..).zip(ALL_MIGRATIONS).map(|(version, files)| {
        let words: Vec<_> = files.name.split('_').skip(1).collect();
        let description = words.join(" ").into();
        // Store the checksum for LF even if the checkout has CRLF, so that all builds agree.
        let sql = AssertSqlSafe(dialect(files).replace("\r\n", "\n")).into_sql_str();
        Migration::new(version, description, MigrationType::Simple, sql, false)
    });
    migrations.collect()
}

/// Fails if the migration has been edited since it ran with the checksum `stored`.
///
/// The checksum for CRLF counts too, because releases up to 0.1.10 store it if they were built from
/// a checkout with CRLF. Such a build accepts no other, so the stored one must stay as it is.
pub(in crate::store) fn verify_checksum(
    migration: &Migration,
    stored: &[u8],
) -> Result<(), MigrateError> {
    let for_crlf = || Sha384::digest(migration.sql.as_str().replace('\n', "\r\n"));
    if *stored == *migration.checksum || *stored == *for_crlf() {
        return Ok(());
    }
    Err(MigrateError::VersionMismatch(migration.version))
}

/// Whether a test wants to kill the process at this moment: `before`, `during` or `after` the
/// migration's statement.
pub(in crate::store) fn is_failpoint_planted(moment: &str, migration: &Migration) -> bool {
    failpoint::planted(&format!("{moment}-migration-{}", migration.version))
}

/// Blocks forever if a test wants to kill the process at this moment.
pub(in crate::store) async fn pause_at_failpoint(moment: &str, migration: &Migration) {
    if is_failpoint_planted(moment, migration) {
        tracing::warn!("paused {moment} migration {}", migration.version);
        std::future::pending::<()>().await;
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use sqlx::migrate::Migrator;

    use super::*;

    /// A file that is missing here would never run. Another checksum would stop every instance on
    /// an existing database.
    #[tokio::test]
    async fn the_embedded_migrations_match_the_migration_files() {
        for (folder, built_in) in [
            ("mysql", &*MYSQL_MIGRATIONS),
            ("sqlite", &*SQLITE_MIGRATIONS),
        ] {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("migrations")
                .join(folder);
            let files = Migrator::new(&*folder).await.unwrap();
            let parts = |migration: &Migration| {
                let Migration {
                    version,
                    description,
                    checksum,
                    no_tx,
                    ..
                } = migration.clone();
                (version, description, checksum, no_tx)
            };
            assert!(
                built_in.iter().map(parts).eq(files.iter().map(parts)),
                "{}",
                folder.display()
            );
        }
    }

    #[test]
    fn a_checkout_with_crlf_gives_the_same_checksums() {
        let with_crlf = in_dialect(|files| files.sqlite.replace('\n', "\r\n").leak());
        for (with_crlf, with_lf) in with_crlf.iter().zip(&*SQLITE_MIGRATIONS) {
            assert_eq!(with_crlf.checksum, with_lf.checksum);
        }
    }
}
