//! What a pass costs the database: transactions, connections and rows.

use std::sync::Arc;
use std::time::Duration;

use stock::internals::expiry::{ExpiryReport, HoldExpiry};
use stock::internals::repository::Engine;
use stock::internals::store::StoreOptions;

use crate::support::backends::{Backend, leased, leased_with};
use crate::support::expiry::expired_holds;
use crate::support::figures::figure;
use crate::support::own_process::own_process;
use crate::support::records::{make, make_many, reconciled_audit};
use crate::support::traffic::TrafficMeter;

#[tokio::test(flavor = "multi_thread")]
async fn a_page_of_expired_holds_is_unlocked_in_one_transaction() {
    own_process!();
    stock::internals::metrics::install();
    let backend = Backend::mariadb().await;
    let keys = make_many(backend.row_lock().as_ref(), 2, 100).await;
    expired_holds(&backend, &keys, 40).await;
    let commits = || figure("stock_commit_seconds_count{repository=\"row-lock\"}");
    let before = commits();
    let report = HoldExpiry::new(backend.row_lock()).pass().await.unwrap();
    assert_eq!((report.unwrap().expired, commits() - before), (80, 1));
    for key in keys {
        assert_eq!(
            reconciled_audit(&backend.store, key)
                .await
                .record
                .levels
                .available(),
            100
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hundred_unrelated_carts_expire_with_as_many_statements_as_two() {
    let backend = Backend::mariadb().await;
    let keys = make_many(backend.row_lock().as_ref(), 100, 1).await;
    let meter = TrafficMeter::start(&backend).await;
    let expiry = HoldExpiry::new(Arc::new(Engine::row_lock(leased(&meter.url).await)));
    let mut statements = Vec::new();
    for carts in [2, 100] {
        expired_holds(&backend, &keys[..carts], 1).await;
        let (report, traffic) = meter.during(expiry.pass()).await;
        assert_eq!(report.unwrap().unwrap().expired, carts as u64);
        statements.push(traffic.statements);
    }
    assert!(statements[1] <= statements[0], "{statements:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn hold_expiry_blocked_by_locked_rows_leaves_connections_free_for_orders() {
    let backend = Backend::mariadb().await;
    let keys = make_many(backend.row_lock().as_ref(), 4, 100).await;
    expired_holds(&backend, &keys, 40).await;
    // Four connections for writes. The server waits an hour for a stopped writer.
    let store_options = StoreOptions {
        lease: Duration::from_hours(1),
        connections: 8,
        ..StoreOptions::default()
    };
    let stopped = leased_with(&backend.url, store_options).await;
    let mut stopped = stopped.begin().await.unwrap();
    stopped.lock_rows(&keys[1..]).await.unwrap();

    let store = leased_with(&backend.url, store_options).await;
    let expiry = HoldExpiry::new(Arc::new(Engine::row_lock(store)));
    let pass = tokio::spawn(async move { expiry.pass().await });
    let waiting = "SELECT id FROM information_schema.processlist \
        WHERE db = DATABASE() AND id <> CONNECTION_ID() AND info LIKE '%FOR UPDATE%'";
    while !pass.is_finished() {
        let waiting = backend.run_sql(waiting).await;
        // The server may still list the statement before.
        assert!(waiting.len() <= 2, "{waiting:?} wait for rows");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let expected = ExpiryReport {
        expired: 40,
        changed: 0,
        failed: 120,
    };
    assert_eq!(pass.await.unwrap().unwrap(), Some(expected));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rows_read_by_the_expiry_grow_linearly_with_the_expired_holds() {
    let backend = Backend::own_server().await;
    let rows_read = async || {
        let sql = "SELECT variable_value FROM information_schema.global_status \
            WHERE variable_name = 'ROWS_READ'";
        backend.run_sql(sql).await[0].unwrap()
    };
    let mut rows = Vec::new();
    for holds in [2_000, 20_000] {
        let key = make(backend.row_lock().as_ref(), 20_000).await;
        expired_holds(&backend, &[key], holds).await;
        let before = rows_read().await;
        let report = HoldExpiry::new(backend.row_lock()).pass().await.unwrap();
        assert_eq!(report.unwrap().expired, holds as u64);
        rows.push(rows_read().await - before);
    }
    assert!(rows[1] < 12 * rows[0], "{rows:?}");
}
