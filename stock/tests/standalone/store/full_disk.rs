//! A full SQLite file: errors say so, no request is done in part, and writes work again when there
//! is space.

use std::sync::Arc;

use stock::internals::repository::{Engine, StockRepository};
use stock::internals::store::SqliteUrl;
use stock::internals::store::{self, DatabaseUrl};
use stock::{Change, Operation, Request, StockKey};

use crate::support::backends::{Backend, sim_locks};
use crate::support::records;

/// Locks unit after unit, `at_once` at a time, until the disk is full. Returns the number of
/// answered requests.
pub(crate) async fn fill(repository: &dyn StockRepository, key: StockKey, at_once: usize) -> u64 {
    let mut answered = 0;
    let error = loop {
        let changes = vec![Change::new(key, Operation::Lock, records::quantity(1)); at_once];
        match repository.apply(Request::batch(changes)).await {
            Ok(answer) => answered += answer.records.len() as u64,
            Err(error) => break error,
        }
        assert!(answered < 100_000, "it does not fill up");
    };
    assert_eq!(error.code(), "store_full", "{error:?}");
    answered
}

/// SQLite ends a transaction by itself when the file is full. The driver would then count one
/// transaction too many, and there is only one connection for writes.
#[tokio::test(flavor = "multi_thread")]
async fn writes_to_a_full_sqlite_file_fail_and_work_again_once_space_is_freed() {
    let backend = Backend::sqlite().await;
    let key = records::make(backend.row_lock().as_ref(), 100_000).await;
    backend.run_sql("CREATE TABLE filler (x)").await;
    let fill_it = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100) \
                   INSERT INTO filler SELECT randomblob(4000) FROM n";
    backend.run_sql(fill_it).await;
    let pages = u32::try_from(backend.run_sql("PRAGMA page_count").await[0].unwrap()).unwrap();
    let path = backend.url.strip_prefix("sqlite:").unwrap();
    let url = DatabaseUrl::Sqlite(SqliteUrl {
        max_pages: Some(pages + 5),
        ..SqliteUrl::new(path)
    });
    let store = store::open(&url).await.unwrap();
    let row_lock: Arc<dyn StockRepository> = Arc::new(Engine::row_lock(store.clone()));
    let redlocked: Arc<dyn StockRepository> =
        Arc::new(Engine::group_commit(store.clone(), Some(sim_locks())));

    let mut answered = 0;
    for repository in [&row_lock, &redlocked, &row_lock] {
        answered += fill(repository.as_ref(), key, 1).await;
    }
    backend.run_sql("DROP TABLE filler").await;
    for repository in [&row_lock, &redlocked] {
        repository
            .change(Change::new(key, Operation::Lock, records::quantity(1)))
            .await
            .unwrap();
        answered += 1;
    }
    let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
    assert_eq!(
        (audit.record.version, audit.record.levels.locked()),
        (answered, answered)
    );
}

/// The same with an error that a statement raises itself.
#[tokio::test(flavor = "multi_thread")]
async fn writes_work_again_after_sqlite_rolls_back_a_transaction_by_itself() {
    let backend = Backend::sqlite().await;
    let repositories = [backend.row_lock(), backend.redlocked(&sim_locks())];
    let key = records::make(repositories[0].as_ref(), 10).await;
    for repository in &repositories {
        let trigger = "CREATE TRIGGER ends BEFORE INSERT ON product_stock_logs \
                       BEGIN SELECT RAISE(ROLLBACK, 'out of luck'); END";
        backend.run_sql(trigger).await;
        for _ in 0..2 {
            let lock = Change::new(key, Operation::Lock, records::quantity(1));
            let error = repository.change(lock).await.unwrap_err();
            assert!(format!("{error:?}").contains("out of luck"), "{error:?}");
        }
        backend.run_sql("DROP TRIGGER ends").await;
        repository
            .change(Change::new(key, Operation::Lock, records::quantity(1)))
            .await
            .unwrap();
    }
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .record
            .version,
        2
    );
}
