//! Migrations and constraints on MariaDB.

use std::assert_matches;

use sqlx::{Connection as _, Executor as _, MySqlConnection};
use stock::internals::store::{self, StoreError};
use testkit::{SqlDatabase, eventually};

use crate::support::backends::{Backend, open};
use crate::support::program::run;
use crate::support::records::{self, fresh_key, lock, make};

#[tokio::test]
async fn migrating_fails_on_a_schema_that_needs_a_newer_program_version() {
    let backend = Backend::mariadb().await;

    let newer = "INSERT INTO stock_migrations (version, description, success, checksum, \
                 execution_time) VALUES (9999, 'breaking later', TRUE, '', 0)";
    backend.database().query(newer).await.unwrap();
    let error = backend.store.migrate().await.unwrap_err();
    assert_matches!(error, StoreError::NewerSchema { .. });
}

/// A long transaction, such as a backup, keeps the table from being changed.
#[tokio::test]
async fn a_migration_blocked_by_a_long_transaction_succeeds_on_the_next_attempt() {
    let backend = Backend::mariadb().await;
    backend
        .run_sql("ALTER TABLE stock_holds DROP COLUMN lapsed")
        .await;
    backend
        .run_sql("DELETE FROM stock_migrations WHERE version = 5")
        .await;
    let mut backup = MySqlConnection::connect(&backend.url).await.unwrap();
    backup
        .execute("BEGIN; SELECT COUNT(*) FROM stock_holds")
        .await
        .unwrap();
    backend.store.migrate().await.unwrap_err();
    backup.close().await.unwrap();
    backend.store.migrate().await.unwrap();
    backend.run_sql("SELECT lapsed FROM stock_holds").await;
}

#[tokio::test]
async fn an_unfinished_migration_stops_only_the_versions_that_need_it() {
    let backend = Backend::mariadb().await;
    let newer = "INSERT INTO stock_migrations (version, description, success, checksum, execution_time) \
                 VALUES (9999, 'later', FALSE, '', -1)";
    backend.run_sql(newer).await;
    backend.store.migrate().await.unwrap();
    backend
        .run_sql("UPDATE stock_migrations SET success = FALSE WHERE version = 5")
        .await;
    let error = backend.store.check_schema().await.unwrap_err();
    assert_matches!(error, StoreError::OlderSchema { missing: 5 });
    backend.store.migrate().await.unwrap();
    backend.store.check_schema().await.unwrap();
}

#[tokio::test]
async fn a_table_of_another_program_is_not_taken_for_a_migration_that_was_cut_off() {
    let database = SqlDatabase::shared().await.unwrap();
    let foreign = "CREATE TABLE product_stocks (id INT PRIMARY KEY)";
    database.query(foreign).await.unwrap();
    let store = open(&database.url()).await.unwrap();
    for _ in 0..2 {
        let error = anyhow::Error::from(store.migrate().await.unwrap_err());
        assert!(format!("{error:#}").contains("already exists"), "{error:#}");
    }
}

#[tokio::test]
async fn check_constraints_reject_inconsistent_stock_levels() {
    let backend = Backend::mariadb().await;

    let key = make(backend.row_lock().as_ref(), 10).await;
    for wrong in [
        "stock = 11",
        "available_stock = -1, locked_stock = 11",
        "available_stock = 11, locked_stock = -1",
        "available_stock = 11, reserved_stock = -1",
        "available_stock = 9007199254740992, stock = 9007199254740992",
        "version = -1",
    ] {
        let sql = format!(
            "UPDATE product_stocks SET {wrong} WHERE variant_id = {}",
            key.variant_id
        );
        let refused = backend
            .database()
            .query(&sql)
            .await
            .unwrap_err()
            .to_string();
        // The words of MariaDB, and of MySQL.
        let is_checked = refused.contains("CONSTRAINT") || refused.contains("Check constraint");
        assert!(is_checked, "{wrong}: {refused}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_processes_that_start_at_once_migrate_once() {
    let database = SqlDatabase::shared().await.unwrap();
    let url = database.url();
    // Hold the migration lock until both processes have found the database empty.
    let mut gate = MySqlConnection::connect(&url).await.unwrap();
    let lock = "DO GET_LOCK(CONCAT('stock:', SHA2(DATABASE(), 224)), 0)";
    gate.execute(lock).await.unwrap();
    let open_gate = async {
        let waiting = "SELECT id FROM information_schema.processlist \
                       WHERE db = DATABASE() AND state = 'User lock'";
        eventually(async || database.query(waiting).await.unwrap().len() == 2).await;
        gate.close().await.unwrap();
    };
    let settings = [("DATABASE_URL", &*url), ("RUST_LOG", "info")];
    let migrate = || run(&["migrate"], &settings);
    let (first, second, ()) = tokio::join!(migrate(), migrate(), open_gate);

    let mut started = [first, second].map(|output| {
        assert!(output.status.success(), "{output:?}");
        let log = String::from_utf8(output.stderr).unwrap();
        log.matches("migrating the database version=").count()
    });
    started.sort_unstable();
    let finished = database.query("SELECT version FROM stock_migrations WHERE success");
    let files = concat!(env!("CARGO_MANIFEST_DIR"), "/migrations/mysql");
    let all = std::fs::read_dir(files).unwrap().count();
    assert_eq!((started, finished.await.unwrap().len()), ([0, all], all));
}

#[tokio::test]
async fn reading_a_database_without_tables_fails_with_a_missing_table_error() {
    let database = SqlDatabase::shared().await.unwrap();
    let store = open(&database.url()).await.unwrap();
    let error = store.read(fresh_key()).await.unwrap_err();
    assert_matches!(error, StoreError::MissingTable(_));
}

/// A database is dropped during a sale. Old and new connections get the same error.
#[tokio::test(flavor = "multi_thread")]
async fn a_dropped_database_is_reported_as_a_schema_error_or_as_missing() {
    let backend = Backend::mariadb().await;
    let (repositories, key) = (
        backend.both_repositories(),
        records::make(backend.row_lock().as_ref(), 10).await,
    );
    for repository in &repositories {
        repository.change(lock(key, 1)).await.unwrap();
    }
    let name = backend.database().name();
    backend
        .database()
        .query(&format!("DROP DATABASE {name}"))
        .await
        .unwrap();
    for repository in &repositories {
        let error = repository.change(lock(key, 1)).await.unwrap_err();
        assert_eq!(error.code(), "store_schema", "{error:?}");
    }
    let error = store::open(&backend.url.parse().unwrap())
        .await
        .unwrap_err();
    assert_matches!(error, StoreError::MissingDatabase(_));
    assert!(error.to_string().contains("does not exist"), "{error}");
}
