//! The shutdown: requests in flight are answered, and changes are finished.

use serde_json::json;
use stock::StockKey;
use testkit::{PATIENCE, eventually};

use crate::support::own_process::own_process;
use crate::support::service::Running;

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_finishes_requests_in_flight_and_rejects_new_connections() {
    own_process!();
    let mut running = Running::start().await;
    let client = running.client.clone();
    client.make(1, 5).await;
    let key = StockKey::new(1, 0).unwrap().lock_key();
    let in_the_way = running.instance.locks().redlock.lock(key).await.unwrap();
    let in_flight = {
        let client = client.clone();
        tokio::spawn(async move { client.change(1, "lock", json!({"quantity": 2})).await })
    };
    client.until_in_flight(1).await;
    let service = running.service.take().unwrap();
    let address = service.address();
    let closing = tokio::spawn(service.close());
    eventually(async || tokio::net::TcpStream::connect(address).await.is_err()).await;
    assert!(!closing.is_finished(), "a client waits for an answer");
    in_the_way.release().await.unwrap();
    assert_eq!(in_flight.await.unwrap().ok()["locked_stock"], 2);
    assert!(closing.await.unwrap());
    assert!(running.instance.close(PATIENCE).await);
    assert!(running.instance.locks().redlock.leases(1).is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_control_room_stream_does_not_block_shutdown() {
    let mut running = Running::start().await;
    let watching = running
        .client
        .ask(reqwest::Method::GET, "/v1/room/stream")
        .send()
        .await
        .unwrap();
    let service = running.service.take().unwrap();
    let closed = tokio::time::timeout(PATIENCE, service.close()).await;
    assert!(closed.unwrap());
    drop(watching);
}
