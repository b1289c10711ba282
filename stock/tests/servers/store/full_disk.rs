//! A full MariaDB, with each repository: errors say so, and no request is done in part.

use std::sync::Arc;

use stock::internals::repository::StockRepository;
use testkit::SqlServer;

use crate::standalone::store::full_disk::fill;
use crate::support::backends::{Backend, sim_locks};
use crate::support::records;

/// The disk fills up during a rush. No request is done in part, and the database has every answered
/// one.
async fn fills_up_on_mariadb(over: impl Fn(&Backend) -> Arc<dyn StockRepository>) {
    let server = SqlServer::builder()
        .arg("--innodb-file-per-table=0")
        .arg("--innodb-data-file-path=ibdata1:12M:autoextend:max:16M")
        .start()
        .await
        .unwrap();
    let backend = Backend::on(server).await;
    let repository = over(&backend);
    let key = records::make(repository.as_ref(), 100_000).await;
    let answered = fill(repository.as_ref(), key, 200).await;
    let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
    assert_eq!(
        (audit.record.version, audit.record.levels.locked()),
        (answered, answered)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_mariadb_keeps_exactly_the_confirmed_changes_under_row_locks() {
    fills_up_on_mariadb(Backend::row_lock).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_mariadb_keeps_exactly_the_confirmed_changes_under_redlock() {
    fills_up_on_mariadb(|backend| backend.redlocked(&sim_locks())).await;
}
