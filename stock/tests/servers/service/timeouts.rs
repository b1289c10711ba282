//! Requests that the database delays beyond their timeout.

use std::time::Duration;

use serde_json::json;
use testkit::{SqlServer, eventually};

use crate::support::service::{Client, config, open};

/// A service with row locks on `server`, with one record. It ends when the second value is dropped.
async fn on_rows_of(server: &SqlServer, request_timeout: Duration) -> (Client, impl Sized) {
    let database = server.url("test");
    let settings = [
        ("DATABASE_URL", &*database),
        ("STOCK_REPOSITORY", "row-lock"),
        ("STOCK_BIND", "127.0.0.1:0"),
    ];
    let mut config = config(&settings);
    config.request_timeout = request_timeout;
    let running = open(&config, stock::internals::instance::Mode::Service).await;
    let client = Client::new(running.0.url());
    client.make(1, 5).await;
    (client, running)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_times_out_gets_outcome_unknown_and_still_completes() {
    let server = SqlServer::start().await.unwrap();
    let (client, _running) = on_rows_of(&server, Duration::from_secs(3)).await;
    server.pause().await.unwrap();
    let unknown = client.change(1, "lock", json!({"quantity": 2})).await;
    server.resume().await.unwrap();
    unknown.is_problem(503, "outcome_unknown");
    let id = unknown.body["request_id"].as_str().unwrap().to_owned();
    eventually(async || client.get("/v1/stocks/1/0").await.body["locked_stock"] == 2).await;
    let again = client
        .change(1, "lock", json!({"quantity": 2, "request_id": id}))
        .await;
    assert_eq!(
        again.headers["stock-replayed"], "true",
        "it can be found under the id that was told"
    );
}

/// A slow read has changed nothing, so its failure is definite.
#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_takes_too_long_fails_with_503_timeout() {
    let server = SqlServer::start().await.unwrap();
    let (client, _running) = on_rows_of(&server, Duration::from_secs(3)).await;
    server.pause().await.unwrap();
    client
        .get("/v1/stocks?variant_id=1")
        .await
        .is_problem(503, "timeout");
    server.resume().await.unwrap();
    client.get("/v1/stocks?variant_id=1").await.ok();
}
