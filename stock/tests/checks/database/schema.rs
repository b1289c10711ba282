//! Tables of other versions, and the lock nodes that instances agree on.

use std::assert_matches;
use std::path::Path;

use macro_rules_attribute::apply;
use sha2::{Digest as _, Sha384};
use sqlx::migrate::{Migration, Migrator};
use stock::internals::repository::{Engine, StockRepository};
use stock::internals::store::{self, StoreError};

use super::on_every_database;
use crate::support::backends::{Backend, migrated};
use crate::support::records::{self, lock};

/// During an update the first new instance migrates the database, and old instances still work and
/// start.
#[apply(on_every_database)]
async fn older_instances_work_on_a_newer_schema(backend: &Backend) {
    let migration = |number: u32, name: &str| {
        format!(
            "INSERT INTO stock_migrations (version, description, success, checksum, execution_time) \
                 VALUES ({number}, '{name}', TRUE, '', 0)"
        )
    };
    assert!(!backend.store.check_schema().await.unwrap());
    backend
        .run_sql("ALTER TABLE product_stocks ADD COLUMN colour INTEGER NULL")
        .await;
    backend.run_sql(&migration(9_998, "colours")).await;
    assert!(backend.store.check_schema().await.unwrap(), "it is newer");
    let started = migrated(&backend.url).await;
    let repository = Engine::row_lock(started);
    let key = records::make(&repository, 10).await;
    repository.change(lock(key, 1)).await.unwrap();

    backend.run_sql(&migration(9_999, "breaking colours")).await;
    for refused in [
        backend.store.check_schema().await.map(drop),
        backend.store.migrate().await,
    ] {
        let error = refused.unwrap_err();
        assert_matches!(error, StoreError::NewerSchema { .. });
        assert!(
            error.to_string().contains("9999 breaking colours"),
            "{error}"
        );
    }
}

/// The error says that tables are missing, or belong to another version.
#[apply(on_every_database)]
async fn an_older_newer_or_incomplete_schema_is_reported_as_a_schema_error(backend: &Backend) {
    backend.store.check_schema().await.unwrap();
    let (repositories, key) = (
        backend.both_repositories(),
        records::make(backend.row_lock().as_ref(), 1).await,
    );
    backend
        .run_sql("DELETE FROM stock_migrations WHERE version = 4")
        .await;
    let error = backend.store.check_schema().await.unwrap_err();
    assert_matches!(error, StoreError::OlderSchema { missing: 4 });
    let newer = "INSERT INTO stock_migrations (version, description, success, checksum, execution_time) \
                     VALUES (9999, 'breaking later', TRUE, '', 0)";
    backend.run_sql(newer).await;
    let error = backend.store.check_schema().await.unwrap_err();
    assert_matches!(error, StoreError::NewerSchema { .. });

    for missing in [
        "ALTER TABLE product_stock_logs RENAME COLUMN position TO place",
        "DROP TABLE product_stock_logs",
    ] {
        backend.run_sql(missing).await;
        for repository in &repositories {
            let error = repository.change(lock(key, 1)).await.unwrap_err();
            assert_eq!(error.code(), "store_schema", "{error:?}");
        }
    }
    assert_eq!(repositories[0].get(key).await.unwrap().version, 0);
}

/// An instance with other lock nodes is refused, until the new list is adopted.
#[apply(on_every_database)]
async fn the_first_set_of_lock_nodes_stays_until_another_is_adopted(backend: &Backend) {
    let ttl = std::time::Duration::from_secs(10);
    let (mine, other) = (
        store::LockNodes::new(["a", "b"], ttl),
        store::LockNodes::new(["a", "c"], ttl),
    );
    assert_eq!(
        backend.store.agree_on_lock_nodes(&mine).await.unwrap(),
        mine
    );
    assert_eq!(
        backend.store.agree_on_lock_nodes(&other).await.unwrap(),
        mine
    );
    backend.store.adopt_lock_nodes(&other).await.unwrap();
    assert_eq!(
        backend.store.agree_on_lock_nodes(&mine).await.unwrap(),
        other
    );
}

/// A release that was built from a checkout with CRLF has stored other checksums. It must keep
/// running next to this version, so they stay as they are.
#[apply(on_every_database)]
async fn migrations_with_crlf_checksums_are_accepted_unless_they_were_edited(backend: &Backend) {
    let is_sqlite = backend.url.starts_with("sqlite:");
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("migrations");
    let folder = folder.join(if is_sqlite { "sqlite" } else { "mysql" });
    let files = Migrator::new(&*folder).await.unwrap();
    let store_checksum = async |migration: &Migration, text: &str| {
        let checksum = hex::encode(Sha384::digest(text.replace('\n', "\r\n")));
        let row = format!("version = {}", migration.version);
        let update = format!("UPDATE stock_migrations SET checksum = X'{checksum}' WHERE {row}");
        backend.run_sql(&update).await;
        format!("SELECT COUNT(*) FROM stock_migrations WHERE {row} AND checksum = X'{checksum}'")
    };

    // The database has one more such checksum in each round, and only those in the last.
    for migration in files.iter() {
        let count_unchanged = store_checksum(migration, migration.sql.as_str()).await;
        backend.store.migrate().await.unwrap();
        assert_eq!(backend.run_sql(&count_unchanged).await, [Some(1)]);
    }

    backend.run_sql("DROP TABLE stock_facts").await;
    let forget = "DELETE FROM stock_migrations WHERE version = 17";
    backend.run_sql(forget).await;
    backend.store.migrate().await.unwrap();
    backend.run_sql("SELECT number FROM stock_facts").await;

    let third = files.iter().nth(2).unwrap();
    store_checksum(third, &format!("{}-- edited\n", third.sql.as_str())).await;
    let error = backend.store.migrate().await.unwrap_err();
    let StoreError::Migration(cause) = &error else {
        panic!("{error:?}");
    };
    assert!(cause.to_string().contains("migration 3 was previously"));
}
