//! What a pass costs the database: transactions, connections and rows.

use std::sync::Arc;
use std::time::Duration;

use stock::domain::operation::StockKey;
use stock::domain::request::Request;
use stock::internals::expiry::{ExpiryReport, HoldExpiry};
use stock::internals::repository::Engine;
use stock::internals::store::StoreOptions;
use testkit::eventually;

use crate::support::backends::{Backend, leased_with};
use crate::support::figures::figure;
use crate::support::own_process::own_process;
use crate::support::records::{fresh_order, lock, make, make_many, reconciled_audit, seconds};

/// Opens this many holds of one unit on each record, and waits until they have expired.
async fn expired_holds(backend: &Backend, keys: &[StockKey], each: usize) {
    let hold = |key| lock(key, 1).order(fresh_order()).expires_in(seconds(1));
    let holds: Vec<_> = keys
        .iter()
        .cycle()
        .take(keys.len() * each)
        .map(|key| hold(*key))
        .collect();
    for basket in holds.chunks(1_000) {
        backend
            .row_lock()
            .apply(Request::batch(basket.to_vec()))
            .await
            .unwrap();
    }
    let running = "SELECT id FROM stock_holds WHERE expires_at > UTC_TIMESTAMP(6) LIMIT 1";
    eventually(async || backend.run_sql(running).await.is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_expired_holds_of_a_record_are_unlocked_in_one_transaction() {
    own_process!();
    stock::internals::metrics::install();
    let backend = Backend::mariadb().await;
    let keys = make_many(backend.row_lock().as_ref(), 2, 100).await;
    expired_holds(&backend, &keys, 40).await;
    let commits = || figure("stock_commit_seconds_count{repository=\"row-lock\"}");
    let before = commits();
    let report = HoldExpiry::new(backend.row_lock()).pass().await.unwrap();
    assert_eq!((report.unwrap().expired, commits() - before), (80, 2));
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
async fn hold_expiry_blocked_by_locked_rows_leaves_connections_free_for_orders() {
    let backend = Backend::mariadb().await;
    let keys = make_many(backend.row_lock().as_ref(), 4, 100).await;
    expired_holds(&backend, &keys, 40).await;
    // Four connections for writes. The server waits an hour for a stopped writer.
    let store_options = StoreOptions {
        lease: Duration::from_secs(3_600),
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
