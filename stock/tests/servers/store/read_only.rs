//! A server that refuses writes.

use sqlx::{Connection as _, Executor as _, MySqlConnection};
use stock::internals::repository::{Engine, StockRepository};
use stock::internals::store;
use testkit::eventually;

use crate::support::backends::{Backend, leased, open, sim_locks};
use crate::support::records::{self, fresh_key, lock, quantity};

#[tokio::test]
async fn creating_a_record_on_a_read_only_database_fails_with_store_read_only() {
    let backend = Backend::own_server().await;
    for sql in [
        "CREATE USER clerk@'%' IDENTIFIED BY 'hush'",
        "GRANT SELECT, INSERT, UPDATE ON *.* TO clerk@'%'",
        "SET GLOBAL read_only = 1",
    ] {
        backend.server().query("", sql).await.unwrap();
    }
    let url = backend.url.replace("root@", "clerk:hush@");
    let repository = Engine::row_lock(open(&url).await.unwrap());
    let product = stock::Id::new(1).unwrap();
    let error = repository
        .create(product, fresh_key(), quantity(1))
        .await
        .unwrap_err();
    assert_eq!(error.code(), "store_read_only", "{error:?}");
    assert!(!format!("{error:?} {error}").contains("hush"));
}

/// A server becomes read-only during a sale.
#[tokio::test(flavor = "multi_thread")]
async fn changes_fail_with_store_read_only_once_the_database_turns_read_only() {
    let backend = Backend::own_server().await;
    for sql in [
        "CREATE USER clerk@'%' IDENTIFIED BY 'hush'",
        "GRANT SELECT, INSERT, UPDATE ON *.* TO clerk@'%'",
    ] {
        backend.server().query("", sql).await.unwrap();
    }
    let url = backend.url.replace("root@", "clerk:hush@");
    let row_lock = Engine::row_lock(store::open(&url.parse().unwrap()).await.unwrap());
    let redlocked = Engine::group_commit(leased(&url).await, Some(sim_locks()));
    let repositories: [&dyn StockRepository; 2] = [&row_lock, &redlocked];
    let key = records::make(&row_lock, 10).await;
    for repository in repositories {
        repository.change(lock(key, 1)).await.unwrap();
    }
    backend
        .server()
        .query("", "SET GLOBAL read_only = 1")
        .await
        .unwrap();
    for repository in repositories {
        let error = repository.change(lock(key, 1)).await.unwrap_err();
        assert_eq!(error.code(), "store_read_only", "{error:?}");
    }
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .record
            .version,
        2
    );
}

/// The server would let an administrator finish the transaction.
#[tokio::test]
async fn an_open_transaction_does_not_commit_once_the_database_turns_read_only() {
    let backend = Backend::own_server().await;
    let key = records::make(backend.row_lock().as_ref(), 10).await;
    let mut transaction = backend.store.begin().await.unwrap();
    transaction.lock_rows(&[key]).await.unwrap();
    backend.run_sql("SET GLOBAL read_only = 1").await;
    let error = transaction.commit().await.unwrap_err();
    assert_eq!(error.code(), "store_read_only", "{error:?}");
}

/// A switchover locks the tables first, so a single write can be waiting when it happens.
#[tokio::test]
async fn a_write_that_waits_for_a_lock_fails_once_the_database_turns_read_only() {
    let backend = Backend::own_server().await;
    let mut operator = MySqlConnection::connect(&backend.url).await.unwrap();
    operator
        .execute("FLUSH TABLES WITH READ LOCK")
        .await
        .unwrap();
    let switch_over = async {
        let waiting = "SELECT id FROM information_schema.processlist WHERE info LIKE 'UPDATE%'";
        eventually(async || !backend.run_sql(waiting).await.is_empty()).await;
        let demote = "SET GLOBAL read_only = 1; UNLOCK TABLES";
        operator.execute(demote).await.unwrap();
    };
    let (written, ()) = tokio::join!(backend.store.check_schema(), switch_over);
    assert_eq!(written.unwrap_err().code(), "store_read_only");
}
