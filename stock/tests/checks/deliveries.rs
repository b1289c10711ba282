//! `stock import --add` beside a running shop.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use rand::RngExt as _;
use serde_json::json;
use tokio_util::task::AbortOnDropHandle;

use crate::support::files::Shop;

/// The records of the file, which has two rows for each. So the rows of a record are in different
/// batches.
const RECORDS: u64 = 1_100;

/// Books a delivery while its first article sells. Imports are killed at random moments, and then
/// two run at once.
pub(crate) async fn killed_and_repeated_during_a_sale(shop: &Shop) {
    shop.apply("sku,variant_id,stock\nSKU-0,1,1000000\n")
        .await
        .is_clean();
    let service = shop.serve().await;
    let client = service.client.clone();
    let sale = AbortOnDropHandle::new(tokio::spawn(async move {
        loop {
            client.change(1, "lock", json!({"quantity": 1})).await;
            // The pause leaves the processors to the imports.
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }));
    let mut file = "sku,qty\n".to_owned();
    for row in 0..2 * RECORDS {
        writeln!(file, "SKU-{},{}", row % RECORDS, 1 + row / RECORDS).unwrap();
    }
    std::fs::write(shop.folder.path().join("file.csv"), file).unwrap();
    let import = |id| ["import", "file.csv", "--apply", "--add", id];
    let twice_at_once = async |id| {
        let args = import(id);
        let (first, second) = tokio::join!(shop.run(&args), shop.run(&args));
        first.is_clean();
        second.is_clean();
    };

    let began = Instant::now();
    twice_at_once("creates").await;
    let (took, mut rng) = (began.elapsed(), testkit::seeded_rng());
    for _ in 0..3 {
        let mut killed = shop.spawn(&import("adds"));
        // Any moment is right for the kill, so this waits for no condition.
        tokio::time::sleep(took.mul_f64(rng.random_range(0.1..0.5))).await;
        killed.kill().await.unwrap();
    }
    twice_at_once("adds").await;
    assert!(!sale.is_finished());
    drop(sale);

    let levels = shop.levels().await;
    assert_eq!(levels.len() as u64, RECORDS);
    for ((sku, _), stock) in levels {
        assert_eq!(stock, if sku == "SKU-0" { 1_000_006 } else { 6 }, "{sku}");
    }
    let hot = service.client.get("/v1/stocks?sku=SKU-0").await.ok();
    assert!(hot["items"][0]["locked_stock"].as_u64() > Some(0));
    let checked = shop.run(&["check"]).await;
    assert_eq!(checked.status, Some(0), "{checked:?}");
}
