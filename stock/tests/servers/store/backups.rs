//! Backups that block writes or commits.

use std::assert_matches;
use std::time::Duration;

use sqlx::{Connection as _, Executor as _, MySqlConnection};
use stock::Id;
use stock::internals::store::{self, Creation};
use testkit::eventually;

use crate::support::backends::Backend;
use crate::support::records;

/// A backup locks all tables for longer than the timeout. The client gets the answer that nothing
/// has changed, and this must stay true.
#[tokio::test(flavor = "multi_thread")]
async fn a_record_whose_creation_failed_during_a_backup_does_not_appear_later() {
    let backend = Backend::own_server().await;
    let mut backup = MySqlConnection::connect(&backend.url).await.unwrap();
    backup.execute("FLUSH TABLES WITH READ LOCK").await.unwrap();
    let key = records::fresh_key();
    let error = backend
        .store
        .create(Id::new(1).unwrap(), key, records::quantity(1))
        .await
        .unwrap_err();
    assert_eq!(error.code(), "store_conflict", "{error:?}");
    backup.execute("UNLOCK TABLES").await.unwrap();
    backend
        .server()
        .transactions_ended(Duration::from_secs(10))
        .await
        .unwrap();
    assert_eq!(backend.store.read(key).await.unwrap(), None);
}

/// The connection breaks while the server carries out the COMMIT of a new record.
#[tokio::test(flavor = "multi_thread")]
async fn creating_a_record_gives_outcome_unknown_if_the_connection_breaks_at_commit() {
    let backend = Backend::own_server().await;
    let (proxy, url) = backend.proxy().await;
    let store = store::open(&url.parse().unwrap()).await.unwrap();
    let mut backup = MySqlConnection::connect(&backend.url).await.unwrap();
    for stage in ["START", "FLUSH", "BLOCK_DDL", "BLOCK_COMMIT"] {
        backup
            .execute(sqlx::AssertSqlSafe(format!("BACKUP STAGE {stage}")))
            .await
            .unwrap();
    }
    let key = records::fresh_key();
    let creating = tokio::spawn(async move {
        store
            .create(Id::new(1).unwrap(), key, records::quantity(1))
            .await
    });
    let commits = "SELECT 1 FROM information_schema.processlist WHERE info = 'COMMIT'";
    eventually(async || !backend.run_sql(commits).await.is_empty()).await;
    // The store cannot search for the record either.
    proxy.set(testkit::Mode::BlackHole);
    proxy.reset_connections();
    let error = creating.await.unwrap().unwrap_err();
    assert_eq!(error.code(), "outcome_unknown", "{error:?}");
    backup.execute("BACKUP STAGE END").await.unwrap();
    // The client repeats the request, and the record is there.
    let created = backend
        .store
        .create(Id::new(1).unwrap(), key, records::quantity(1))
        .await
        .unwrap();
    assert_matches!(created, Creation::Created(_) | Creation::Existing(_));
}
