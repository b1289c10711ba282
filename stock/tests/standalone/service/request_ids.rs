//! Request ids outlast a restart, and can be looked up while another process writes.

use serde_json::json;
use testkit::PATIENCE;

use crate::support::backends::migrated;
use crate::support::service::{Client, Running, config, open};

#[tokio::test(flavor = "multi_thread")]
async fn a_retried_request_is_replayed_and_not_applied_again_after_a_restart() {
    let mut running = Running::start().await;
    running.client.make(1, 5).await;
    let body = json!({"quantity": 2, "request_id": "only-once", "order_id": "o", "expires_in": 60});
    let first = running.client.change(1, "lock", body.clone()).await;
    assert_eq!(first.headers["stock-request-id"], "only-once");
    assert_eq!(first.headers["stock-replayed"], "false");
    let first = first.ok();
    running
        .client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .ok();
    assert!(running.service.take().unwrap().close().await);
    assert!(running.instance.close(PATIENCE).await);

    let mut config = config(&[("DATABASE_URL", &running.database())]);
    config.bind = ([127, 0, 0, 1], 0).into();
    let (service, instance) = open(&config, stock::internals::instance::Mode::Service).await;
    let client = Client::new(service.url());
    let again = client.change(1, "lock", body).await;
    assert_eq!(again.headers["stock-replayed"], "true");
    assert_eq!(again.replayed(), first);
    assert_eq!(client.get("/v1/stocks/1/0").await.ok()["locked_stock"], 3);
    assert!(service.close().await && instance.close(PATIENCE).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_lookup_succeeds_while_another_process_writes_to_sqlite() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 10).await;
    let order = json!({"request_id": "a", "quantity": 2, "order_id": "7"});
    client.change(1, "lock", order).await.ok();

    let other_process = migrated(&running.database()).await;
    let writing = other_process.begin().await.unwrap();
    let earlier = client.get("/v1/requests/a").await.ok();
    assert_eq!(earlier["holds"][0]["locked"], 2);
    writing.rollback().await;
}
