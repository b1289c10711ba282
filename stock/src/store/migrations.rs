//! The migrations, as a part of the program.
//!
//! `sqlx::migrate!` would do the same. But to build that macro, cargo builds sqlx and SQLite a second time.

use std::sync::LazyLock;

use sqlx::SqlStr;
use sqlx::migrate::{Migration, MigrationType, Migrator};

/// Both folders have files of the same names. A file for MySQL must have only one statement, because MySQL cannot roll
/// back half of a file.
macro_rules! files {
    ($folder:literal) => {
        [
            (
                "product stocks",
                include_str!(concat!(
                    "../../migrations/",
                    $folder,
                    "/0001_product_stocks.sql"
                )),
            ),
            (
                "product stock logs",
                include_str!(concat!(
                    "../../migrations/",
                    $folder,
                    "/0002_product_stock_logs.sql"
                )),
            ),
            (
                "stock holds",
                include_str!(concat!(
                    "../../migrations/",
                    $folder,
                    "/0003_stock_holds.sql"
                )),
            ),
            (
                "stock lock nodes",
                include_str!(concat!(
                    "../../migrations/",
                    $folder,
                    "/0004_stock_lock_nodes.sql"
                )),
            ),
            (
                "stock holds lapsed",
                include_str!(concat!(
                    "../../migrations/",
                    $folder,
                    "/0005_stock_holds_lapsed.sql"
                )),
            ),
        ]
    };
}

pub(super) static MYSQL: LazyLock<Migrator> = LazyLock::new(|| migrator(files!("mysql")));
pub(super) static SQLITE: LazyLock<Migrator> = LazyLock::new(|| migrator(files!("sqlite")));

/// Migrations that also run on the tables of newer versions.
fn migrator<const N: usize>(files: [(&'static str, &'static str); N]) -> Migrator {
    let files = (1..)
        .zip(files)
        .map(|(version, (name, sql))| (version, name.into(), SqlStr::from_static(sql)));
    let migrations = files.map(|(version, name, sql)| {
        Migration::new(version, name, MigrationType::Simple, sql, false)
    });
    let mut migrator = Migrator::with_migrations(migrations.collect());
    migrator.set_ignore_missing(true);
    migrator
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// A file that is missing here would never run. Another checksum would stop every instance on an existing database.
    #[tokio::test]
    async fn every_file_is_a_part_of_the_program() {
        for (folder, built_in) in [("mysql", &*MYSQL), ("sqlite", &*SQLITE)] {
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
}
