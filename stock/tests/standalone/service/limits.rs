//! Limits: long bodies, slow bodies, too many requests, and clients that disconnect.

use std::time::Duration;

use reqwest::Method;
use serde_json::json;
use stock::StockKey;
use testkit::{PATIENCE, eventually};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::support::own_process::own_process;
use crate::support::service::{Answer, Running};

/// Locks the record, so that the service cannot change it until the guard is dropped.
async fn in_the_way(running: &Running, variant: u64) -> redlock::Guard {
    let key = StockKey::new(variant, 0).unwrap().lock_key();
    running.instance.locks().redlock.lock(key).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_body_over_the_size_limit_gets_413() {
    let running = Running::with(|service| service.body_limit = 2_000).await;
    let long = format!(
        "{{\"quantity\": 1, \"order_id\": \"{}\"}}",
        "x".repeat(3_000)
    );
    let request = running
        .client
        .ask(Method::POST, "/v1/stocks/1/0/lock")
        .header("content-type", "application/json");
    let request = request.body(long);
    Answer::of(request.send().await.unwrap())
        .await
        .is_problem(413, "payload_too_large");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_head_fits_a_thousand_ids_and_gets_431_at_32_kib() {
    let running = Running::start().await;
    let ids = ["0009007199254740991"; 1_000].join("%2C");
    let path = format!("/v1/stocks?variant_ids={ids}");
    assert_eq!(running.client.get(&path).await.status, 200);

    let address = running.service.as_ref().unwrap().address();
    let mut stream = TcpStream::connect(address).await.unwrap();
    let head = format!("{:y<32768}", "GET / HTTP/1.1\r\nx: ");
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 431"), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_request_body_times_out_with_408() {
    let running = Running::with(|service| service.request_timeout = Duration::from_secs(1)).await;
    let mut stream = TcpStream::connect(running.service.as_ref().unwrap().address())
        .await
        .unwrap();
    let head = "POST /v1/stocks/1/0/lock HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 20\r\n\r\n{";
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut answer = vec![0; 4_096];
    // The limit is below the default request timeout of 30 s.
    let read = tokio::time::timeout(Duration::from_secs(20), stream.read(&mut answer))
        .await
        .unwrap()
        .unwrap();
    let answer = String::from_utf8_lossy(&answer[..read]).into_owned();
    assert!(
        answer.starts_with("HTTP/1.1 408") && answer.contains("request_timeout"),
        "{answer}"
    );
}

/// A slow body takes a permit from its first byte, and returns it at the end.
#[tokio::test(flavor = "multi_thread")]
async fn requests_with_slow_bodies_count_towards_the_queue_limit() {
    own_process!();
    let running = Running::with(|service| service.queue = 2).await;
    let address = running.service.as_ref().unwrap().address();
    running.client.make(1, 5).await;
    let head = "POST /v1/stocks/1/0/lock HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\nidempotency-key: slow\r\ncontent-length: 14\r\n\r\n{";
    let mut slow = Vec::new();
    for _ in 0..2 {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(head.as_bytes()).await.unwrap();
        slow.push(stream);
    }
    running.client.until_in_flight(2).await;
    running
        .client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .is_problem(503, "overloaded");
    // One client disconnects in the middle, the other one continues.
    drop(slow.pop());
    let is_let_in = async || {
        running
            .client
            .change(2, "lock", json!({"quantity": 1}))
            .await
            .status
            == 404
    };
    eventually(is_let_in).await;
    slow[0].write_all(b"\"quantity\":2}").await.unwrap();
    let mut answer = vec![0; 4_096];
    let read = tokio::time::timeout(PATIENCE, slow[0].read(&mut answer))
        .await
        .unwrap()
        .unwrap();
    let answer = String::from_utf8_lossy(&answer[..read]).into_owned();
    assert!(
        answer.starts_with("HTTP/1.1 200") && answer.contains("\"locked_stock\":2"),
        "{answer}"
    );
}

/// Otherwise an orchestrator would restart a healthy instance that has many clients.
#[tokio::test(flavor = "multi_thread")]
async fn health_checks_succeed_when_the_connection_limit_is_reached() {
    let running = Running::with(|service| {
        service.clients = 2;
        service.idle_timeout = 10 * PATIENCE;
    })
    .await;
    let address = running.service.as_ref().unwrap().address();
    let mut idle = Vec::new();
    for _ in 0..2 {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream
            .write_all(b"GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n")
            .await
            .unwrap();
        assert!(stream.read(&mut [0; 4_096]).await.unwrap() > 0);
        idle.push(stream);
    }
    for path in ["/healthz", "/readyz"] {
        assert_eq!(running.client.get(path).await.status, 200, "{path}");
    }
    let refused = running.client.get("/v1/stocks?variant_id=1").await;
    refused.is_problem(503, "overloaded");
    assert_eq!(refused.headers["connection"], "close");
    drop(idle.pop());
    let is_served = async || running.client.get("/v1/stocks?variant_id=1").await.status == 200;
    eventually(is_served).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_beyond_the_queue_limit_get_503_while_reads_still_succeed() {
    own_process!();
    let running = Running::with(|service| service.queue = 3).await;
    let client = running.client.clone();
    client.make(1, 100).await;
    let in_the_way = in_the_way(&running, 1).await;
    let waiting: Vec<_> = (0..3)
        .map(|_| {
            let client = client.clone();
            tokio::spawn(async move { client.change(1, "lock", json!({"quantity": 1})).await })
        })
        .collect();
    client.until_in_flight(3).await;
    client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .is_problem(503, "overloaded");
    // Writes that wait for a lock take no permits of reads.
    for path in [
        "/v1/stocks/1/0",
        "/v1/stocks?variant_id=1",
        "/healthz",
        "/readyz",
    ] {
        assert_eq!(client.get(path).await.status, 200, "{path}");
    }
    in_the_way.release().await.unwrap();
    for waiting in waiting {
        waiting.await.unwrap().ok();
    }
    assert_eq!(client.get("/v1/stocks/1/0").await.ok()["locked_stock"], 3);
}

/// This metric shows that an operation has begun.
const UNDER_WAY: &str = "\nstock_requests_under_way 1\n";

#[tokio::test(flavor = "multi_thread")]
async fn an_operation_is_still_applied_after_its_client_disconnects() {
    own_process!();
    let running = Running::start().await;
    running.client.make(1, 5).await;
    let in_the_way = in_the_way(&running, 1).await;
    let mut stream = TcpStream::connect(running.service.as_ref().unwrap().address())
        .await
        .unwrap();
    let body = "{\"quantity\":2,\"request_id\":\"gone\"}";
    let head = format!(
        "POST /v1/stocks/1/0/lock HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    let begun = async || {
        running
            .client
            .get("/metrics")
            .await
            .body
            .as_str()
            .unwrap()
            .contains(UNDER_WAY)
    };
    eventually(begun).await;
    drop(stream);
    in_the_way.release().await.unwrap();
    eventually(async || running.client.get("/v1/stocks/1/0").await.ok()["locked_stock"] == 2).await;
    let again = running
        .client
        .change(1, "lock", json!({"quantity": 2, "request_id": "gone"}))
        .await;
    assert_eq!(again.headers["stock-replayed"], "true");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_times_out_waiting_for_a_lock_is_never_applied() {
    let running = Running::with(|service| service.request_timeout = Duration::from_secs(1)).await;
    running.client.make(1, 5).await;
    let in_the_way = in_the_way(&running, 1).await;
    let late = running
        .client
        .change(1, "lock", json!({"quantity": 2}))
        .await;
    late.is_problem(503, "lock_contended");
    late.has_detail("another program holds the lock");
    in_the_way.release().await.unwrap();
    let next = running
        .client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .ok();
    assert_eq!(next["locked_stock"], 1, "{next}");
}
