//! What only the default repository does with a record.

use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::json;

use crate::support::service::Running;

/// Without Redis the cache keeps a record only for a moment, so the test tries several.
#[tokio::test(flavor = "multi_thread")]
async fn the_instance_that_creates_a_record_has_it_in_its_cache() {
    let running = Running::start().await;
    let variants = AtomicU64::new(1);
    let is_cached = async || {
        let variant = variants.fetch_add(1, Ordering::Relaxed);
        running.client.make(variant, 5).await;
        let read = running.client.get(&format!("/v1/stocks/{variant}/0")).await;
        read.headers["x-cache"] == "local"
    };
    testkit::eventually(is_cached).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_shows_the_fencing_token_of_a_change() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    client.change(1, "lock", json!({"quantity": 2})).await.ok();
    let log = client.get("/v1/stocks/1/0/logs").await.ok();
    assert!(log["items"][0]["fence"].as_u64().unwrap() > 0, "{log}");
}
