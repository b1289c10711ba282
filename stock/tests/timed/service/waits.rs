//! The service drains, and waits for a lease, as long as it is told to.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::json;
use tempfile::TempDir;
use testkit::RedisServer;

use crate::support::backends::{Backend, locks, urls};
use crate::support::program::Service;
use crate::support::records;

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

/// Another client holds the lock. The refusal comes before the timeout of the request, which would
/// answer `outcome_unknown`. Nothing changes when the lock is free later.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_timed_out_waiting_for_a_lease_is_not_applied_later() {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(3), Backend::sqlite());
    let nodes = nodes.unwrap();
    let (key, urls) = (
        records::make(backend.row_lock().as_ref(), 10).await,
        urls(&nodes),
    );
    let settings = [
        ("DATABASE_URL", &*backend.url),
        ("REDLOCK_NODES", &*urls),
        ("REDLOCK_RESTART_GUARD", "off"),
    ];
    let service =
        Service::start(&[&settings[..], &[("STOCK_REQUEST_TIMEOUT", "2")]].concat()).await;
    let other = locks(&nodes).lock(key.lock_key()).await.unwrap();

    let (path, body) = (
        format!("/v1/stocks/{}/0/lock", key.variant_id),
        json!({"quantity": 1, "request_id": "one"}),
    );
    let answer = service.client.post(&path, body).await;
    answer.is_problem(503, "lock_contended");

    other.release().await.unwrap();
    let body = json!({"quantity": 1, "request_id": "two"});
    let answer = service.client.post(&path, body).await.ok();
    assert_eq!(answer["version"], 1, "nothing was done before: {answer}");
}
