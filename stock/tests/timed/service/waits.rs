//! The service drains as long as it is told to.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::json;
use tempfile::TempDir;

use crate::support::program::Service;

/// During a rolling update, load balancers need some seconds to notice that an instance ends.
#[tokio::test]
async fn requests_are_served_for_a_while_after_sigterm() {
    let folder = TempDir::new().unwrap();
    let program = Service::start_in(&folder, &[("STOCK_DRAIN", "3")]).await;
    program.client.make(1, 5).await;
    program.signal(Signal::TERM);
    let signalled = Instant::now();
    testkit::eventually_within(Duration::from_secs(2), async || {
        program.client.get("/readyz").await.status == 503
    })
    .await;
    let served = program
        .client
        .change(1, "lock", json!({"quantity": 1}))
        .await;
    assert_eq!(
        served.headers["connection"], "close",
        "so that a balancer does not use the connection again"
    );
    served.ok();
    assert_eq!(program.client.get("/healthz").await.status, 200);
    assert_eq!(program.ended().await, Some(0));
    assert!(signalled.elapsed() >= Duration::from_secs(3));
}
