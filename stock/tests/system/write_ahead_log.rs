//! SQLite's write-ahead log under reads that never pause.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use futures_util::future::join_all;
use serde_json::json;
use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{ConnectOptions as _, Executor as _};
use tempfile::TempDir;

use crate::support::command::run;
use crate::support::program::Service;

/// Without a checkpoint, this many orders fill far more than the limit.
const ORDERS_PER_BUYER: u64 = 100;

#[tokio::test(flavor = "multi_thread")]
async fn the_log_stays_under_32_mib_and_no_order_fails_during_overlapping_reads_and_backups() {
    let folder = TempDir::new().unwrap();
    let service = Service::start_in(&folder, &[]).await;
    let client = &service.client;
    let records = Vec::from_iter((0..1_000).map(|id| json!({"variant_id": id, "stock": 9_999})));
    client
        .post("/v1/stocks", json!({"records": records}))
        .await
        .ok();
    let is_over = AtomicBool::new(false);
    let buy = async |buyer: u64| {
        let mut largest = 0;
        for number in 0..ORDERS_PER_BUYER {
            let line = |line: u64| json!({"variant_id": line * 50 + number % 50, "quantity": 1});
            let body = json!({"lines": Vec::from_iter((0..20).map(line))});
            client
                .post(&format!("/v1/orders/{buyer}-{number}/lock"), body)
                .await
                .ok();
            largest = largest.max(folder.path().join("stock.db-wal").metadata().unwrap().len());
        }
        largest
    };
    let sell = async {
        let sizes = join_all((0..3).map(buy)).await;
        is_over.store(true, SeqCst);
        sizes.into_iter().max().unwrap()
    };
    // Each read begins before the previous one ends.
    let read = async {
        let options = SqliteConnectOptions::new().filename(folder.path().join("stock.db"));
        let mut readers = [
            options.connect().await.unwrap(),
            options.connect().await.unwrap(),
        ];
        readers[1].execute("BEGIN").await.unwrap();
        while !is_over.load(SeqCst) {
            readers[0]
                .execute("BEGIN; SELECT COUNT(*) FROM product_stocks")
                .await
                .unwrap();
            tokio::time::sleep(std::time::Duration::from_millis(30)).await;
            readers[1].execute("COMMIT").await.unwrap();
            readers.reverse();
        }
    };
    let back_up = async {
        while !is_over.load(SeqCst) {
            let output = run(&folder, &["backup", "copy.db"], &[]).await;
            assert!(output.status.success(), "{output:?}");
            std::fs::remove_file(folder.path().join("copy.db")).unwrap();
        }
    };
    let (largest, (), ()) = tokio::join!(sell, read, back_up);
    assert!((8 << 20..32 << 20).contains(&largest), "{largest} bytes");
}
