//! SQLite files: new, missing, locked by another process, or read-only.

use std::assert_matches;
use std::io::{Seek as _, SeekFrom, Write as _};

use stock::internals::repository::{Engine, StockRepository};
use stock::internals::store::{self, StoreError};
use tempfile::TempDir;

use crate::support::backends::{Backend, migrated, open, sim_locks};
use crate::support::program::Service;
use crate::support::records::{self, fresh_key, lock};

#[tokio::test]
async fn opening_an_unreachable_database_fails_as_unavailable() {
    for url in [
        "mysql://root:hush@127.0.0.1:1/stock",
        "sqlite:/nowhere/stock.db",
    ] {
        let error = open(url).await.unwrap_err();
        assert_matches!(error, StoreError::Unavailable(_));
        assert!(!format!("{error:?} {error}").contains("hush"));
    }
}

/// SQLite has one writer at a time, from the beginning of its transaction. Writers of other
/// processes wait for a while, and then get a conflict.
#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_fails_with_a_conflict_if_the_sqlite_file_stays_locked() {
    let backend = Backend::sqlite().await;
    let other_process = migrated(&backend.url).await;
    let holder = backend.store.begin().await.unwrap();
    let error = other_process.begin().await.map(drop).unwrap_err();
    assert_matches!(error, StoreError::Conflict(_));
    holder.rollback().await;
    other_process.begin().await.unwrap().rollback().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_that_starts_while_another_process_writes_the_file_reports_no_fault() {
    let backend = Backend::sqlite().await;
    let settings = [
        ("DATABASE_URL", &*backend.url),
        ("STOCK_REPOSITORY", "row-lock"),
    ];
    let holder = backend.store.begin().await.unwrap();
    let service = Service::start(&settings).await;
    let readiness = service.client.until_readyz_contains(r#""database":"up""#);
    assert_eq!(readiness.await.ok()["status"], "ready");
    holder.rollback().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_migrations_of_a_new_sqlite_file_all_succeed() {
    let folder = TempDir::new().unwrap();
    // Several files, because the conflict while WAL is turned on is rare.
    for file in 0..20 {
        let path = folder.path().join(format!("{file}.db"));
        migrate_four_times_at_once(&format!("sqlite:{}", path.display())).await;
    }
}

async fn migrate_four_times_at_once(url: &str) {
    let mut starts = tokio::task::JoinSet::new();
    for _ in 0..4 {
        let url = url.to_owned();
        starts.spawn(async move { migrated(&url).await });
    }
    starts.join_all().await;
}

#[tokio::test]
async fn reading_a_sqlite_file_without_tables_fails_with_missing_table() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("stock.db");
    let store = open(&format!("sqlite:{}", path.display())).await.unwrap();
    assert!(path.exists(), "a missing file is made");
    let error = store.read(fresh_key()).await.unwrap_err();
    assert_matches!(error, StoreError::MissingTable(_));
}

/// A file without write access. Root may write to any file, so this one needs a newer SQLite for
/// writes.
#[tokio::test(flavor = "multi_thread")]
async fn a_read_only_sqlite_file_fails_writes_with_store_read_only_and_allows_reads() {
    let backend = Backend::sqlite().await;
    let key = records::make(backend.row_lock().as_ref(), 10).await;
    backend.store.close().await;
    let mut file = std::fs::OpenOptions::new()
        .write(true)
        .open(backend.url.strip_prefix("sqlite:").unwrap())
        .unwrap();
    file.seek(SeekFrom::Start(18)).unwrap();
    file.write_all(&[3]).unwrap();
    drop(file);
    let store = store::open(&backend.url.parse().unwrap()).await.unwrap();
    let row_lock = Engine::row_lock(store.clone());
    let redlocked = Engine::group_commit(store.clone(), Some(sim_locks()));
    let repositories: [&dyn StockRepository; 2] = [&row_lock, &redlocked];
    for repository in repositories {
        let error = repository.change(lock(key, 1)).await.unwrap_err();
        assert_eq!(error.code(), "store_read_only", "{error:?}");
        assert_eq!(repository.get(key).await.unwrap().version, 0);
    }
}
