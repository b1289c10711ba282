//! A program with sqlx migrations of its own opens an `Inventory` on the same database.

use sqlx::migrate::{MigrateError, Migrator};
use sqlx::{Connection as _, MySqlConnection, SqliteConnection};
use stock::Inventory;
use tempfile::TempDir;
use testkit::documents::Document;

use crate::support::backends::Backend;

/// Both styles of `sqlx migrate add`.
const SEQUENTIAL: u64 = 1;
const TIMESTAMP: u64 = 20_270_108_120_000;

/// Runs the program's migrations, which have this version and the next one.
async fn migrate_program(url: &str, version: u64) -> Result<(), MigrateError> {
    let folder = TempDir::new().unwrap();
    for (version, table) in (version..).zip(["customers", "invoices"]) {
        let file = folder.path().join(format!("{version}_{table}.sql"));
        std::fs::write(
            file,
            format!("CREATE TABLE {table} (id BIGINT PRIMARY KEY)"),
        )
        .unwrap();
    }
    let migrator = Migrator::new(folder.path()).await?;
    if url.starts_with("sqlite:") {
        migrator
            .run(&mut SqliteConnection::connect(url).await?)
            .await
    } else {
        migrator
            .run(&mut MySqlConnection::connect(url).await?)
            .await
    }
}

/// Opens the inventory, and delivers a mug. Returns how many there are.
async fn deliver(url: &str) -> u64 {
    let inventory = Inventory::builder(url).open().await.unwrap();
    inventory.create_all([("MUG", 0)]).await.unwrap();
    inventory.add("MUG", 1).await.unwrap();
    let mugs = inventory.get("MUG").await.unwrap().stock();
    inventory.close().await;
    mugs
}

/// `new_database` returns the URL of a database without tables, and its owner.
async fn both_orders_work_twice_over<T>(new_database: impl AsyncFn() -> (String, T)) {
    for version in [SEQUENTIAL, TIMESTAMP] {
        for is_program_first in [true, false] {
            let (url, _database) = new_database().await;
            if is_program_first {
                migrate_program(&url, version).await.unwrap();
            }
            for mugs in 1..=2 {
                assert_eq!(deliver(&url).await, mugs);
                migrate_program(&url, version).await.unwrap();
            }
        }
    }
}

/// Runs the block of UPGRADING.md with these words.
async fn follow_upgrade_step(backend: &Backend, words: &str) {
    let manual = Document::read("UPGRADING.md");
    let block = manual
        .in_language("sql")
        .find(|block| block.text.contains(words));
    backend.run_sql(&block.expect(words).text).await;
}

async fn a_mixed_table_can_be_separated(backend: &Backend) {
    // The rollback leaves the table as version 0.2.0 does.
    migrate_program(&backend.url, TIMESTAMP).await.unwrap();
    follow_upgrade_step(backend, "INSERT INTO _sqlx_migrations").await;
    assert_eq!(deliver(&backend.url).await, 1);
    migrate_program(&backend.url, TIMESTAMP).await.unwrap_err();

    follow_upgrade_step(backend, "CREATE TABLE stock_migrations").await;
    migrate_program(&backend.url, TIMESTAMP).await.unwrap();
    assert_eq!(deliver(&backend.url).await, 2);
    assert!(!backend.store.check_schema().await.unwrap(), "it is newer");
}

/// An older dump has been loaded while an instance runs, and has left the newer table in place.
async fn the_table_of_a_loaded_dump_wins(backend: &Backend) {
    let load = "CREATE TABLE _sqlx_migrations AS SELECT * FROM stock_migrations WHERE version < 17;
        DROP TABLE stock_facts;
        INSERT INTO _sqlx_migrations SELECT * FROM stock_migrations WHERE version > 17";
    backend.run_sql(load).await;
    backend.store.check_schema().await.unwrap_err();
    backend.store.migrate().await.unwrap();
    backend.store.check_schema().await.unwrap();
    backend.run_sql("SELECT number FROM stock_facts").await;
}

mod standalone {
    use super::*;
    use crate::support::files::{Shop, levels};

    #[tokio::test(flavor = "multi_thread")]
    async fn a_program_migrates_next_to_the_inventory_on_sqlite() {
        both_orders_work_twice_over(async || {
            let folder = TempDir::new().unwrap();
            let url = format!("sqlite:{}/shop.db?mode=rwc", folder.path().display());
            (url, folder)
        })
        .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_right_table_of_migrations_is_chosen_on_sqlite() {
        a_mixed_table_can_be_separated(&Backend::sqlite().await).await;
        the_table_of_a_loaded_dump_wins(&Backend::sqlite().await).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn backup_and_restore_work_with_both_tables_of_migrations() {
        for has_old_table in [false, true] {
            let backend = Backend::sqlite().await;
            if has_old_table {
                follow_upgrade_step(&backend, "RENAME TO _sqlx_migrations").await;
            } else {
                migrate_program(&backend.url, SEQUENTIAL).await.unwrap();
            }
            deliver(&backend.url).await;
            let shop = Shop::sqlite();
            let backup = ["backup", "monday.db", "--database-url", &backend.url];
            shop.run(&backup).await.is_clean();
            shop.run(&["restore", "monday.db"]).await.is_clean();
            assert_eq!(shop.levels().await, levels(&[("MUG", 1)]));
        }
    }
}

#[cfg(feature = "server-tests")]
mod servers {
    use testkit::SqlDatabase;

    use super::*;
    use crate::support::files::Shop;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_program_migrates_next_to_the_inventory_on_mariadb() {
        both_orders_work_twice_over(async || {
            let database = SqlDatabase::shared().await.unwrap();
            (database.url(), database)
        })
        .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_right_table_of_migrations_is_chosen_on_mariadb() {
        a_mixed_table_can_be_separated(&Backend::mariadb().await).await;
        the_table_of_a_loaded_dump_wins(&Backend::mariadb().await).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_copy_works_from_each_table_of_migrations_to_the_other() {
        for has_source_old_table in [true, false] {
            let (source, target) = (Backend::sqlite().await, Backend::mariadb().await);
            let (old, shared) = if has_source_old_table {
                (&source, &target)
            } else {
                (&target, &source)
            };
            follow_upgrade_step(old, "RENAME TO _sqlx_migrations").await;
            migrate_program(&shared.url, TIMESTAMP).await.unwrap();
            deliver(&source.url).await;
            source.store.close().await;

            let shop = Shop::with(&[("DATABASE_URL", &target.url)]);
            shop.run(&["copy", "--from", &source.url]).await.is_clean();
            assert_eq!(deliver(&target.url).await, 2);
            migrate_program(&shared.url, TIMESTAMP).await.unwrap();
        }
    }
}

#[cfg(feature = "long-tests")]
mod containers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_right_table_of_migrations_is_chosen_on_mysql() {
        a_mixed_table_can_be_separated(&Backend::mysql9().await).await;
        the_table_of_a_loaded_dump_wins(&Backend::mysql9().await).await;
    }
}
