//! Limits: long bodies, slow bodies, too many requests, and clients that disconnect.

use std::time::Duration;

use reqwest::Method;
use serde_json::json;
use stock::operation::StockKey;
use testkit::{SqlServer, eventually};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::support::{Answer, Client, Running};

/// Locks the record, so that the service cannot change it until the guard is dropped.
async fn in_the_way(running: &Running, variant: u64) -> redlock::Guard {
    let key = StockKey::new(variant, 0).unwrap().lock_key();
    running.instance.locks().redlock.lock(key).await.unwrap()
}

/// A service with row locks on `server`, with one record. It ends when the second value is dropped.
async fn on_rows_of(server: &SqlServer, request_timeout: Duration) -> (Client, impl Sized) {
    let database = server.url("test");
    let settings = [
        ("DATABASE_URL", &*database),
        ("STOCK_REPOSITORY", "row-lock"),
        ("STOCK_BIND", "127.0.0.1:0"),
    ];
    let mut config = crate::support::config(&settings);
    config.request_timeout = request_timeout;
    let running = crate::support::open(&config, stock::instance::Mode::Service).await;
    let client = Client::new(running.0.url());
    client.make(1, 5).await;
    (client, running)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_body_that_is_too_long_is_refused() {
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
async fn a_body_that_does_not_come_is_not_waited_for() {
    let running = Running::with(|service| service.request_timeout = Duration::from_secs(3)).await;
    let mut stream = TcpStream::connect(running.service.as_ref().unwrap().address())
        .await
        .unwrap();
    let head = "POST /v1/stocks/1/0/lock HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 20\r\n\r\n{";
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut answer = vec![0; 4_096];
    let read = tokio::time::timeout(Duration::from_secs(10), stream.read(&mut answer))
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
async fn slow_bodies_are_as_bounded_as_work() {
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
    running.client.until_under_way(2).await;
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
    eventually(Duration::from_secs(10), is_let_in).await;
    slow[0].write_all(b"\"quantity\":2}").await.unwrap();
    let mut answer = vec![0; 4_096];
    let read = tokio::time::timeout(Duration::from_secs(10), slow[0].read(&mut answer))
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
async fn health_checks_are_answered_when_all_connections_are_taken() {
    let running = Running::with(|service| service.clients = 2).await;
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
    eventually(Duration::from_secs(10), is_served).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn past_the_bound_requests_are_refused_at_once() {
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
    client.until_under_way(3).await;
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
async fn an_operation_goes_on_when_its_client_hangs_up() {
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
    eventually(Duration::from_secs(10), begun).await;
    drop(stream);
    in_the_way.release().await.unwrap();
    eventually(Duration::from_secs(10), async || {
        running.client.get("/v1/stocks/1/0").await.ok()["locked_stock"] == 2
    })
    .await;
    let again = running
        .client
        .change(1, "lock", json!({"quantity": 2, "request_id": "gone"}))
        .await;
    assert_eq!(again.headers["stock-replayed"], "true");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_did_not_begin_in_time_is_never_done() {
    let running = Running::with(|service| service.request_timeout = Duration::from_secs(1)).await;
    running.client.make(1, 5).await;
    let in_the_way = in_the_way(&running, 1).await;
    running
        .client
        .change(1, "lock", json!({"quantity": 2}))
        .await
        .is_problem(503, "lock_contended");
    in_the_way.release().await.unwrap();
    let next = running
        .client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .ok();
    assert_eq!(next["locked_stock"], 1, "{next}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_takes_too_long_is_unknown_and_goes_on() {
    let server = SqlServer::start().await.unwrap();
    let (client, _running) = on_rows_of(&server, Duration::from_secs(3)).await;
    server.pause().await.unwrap();
    let unknown = client.change(1, "lock", json!({"quantity": 2})).await;
    server.resume().await.unwrap();
    unknown.is_problem(503, "outcome_unknown");
    let id = unknown.body["request_id"].as_str().unwrap().to_owned();
    eventually(Duration::from_secs(10), async || {
        client.get("/v1/stocks/1/0").await.body["locked_stock"] == 2
    })
    .await;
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
async fn a_look_that_takes_too_long_is_given_up() {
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

/// A connection without a first request is closed. After a request, a load balancer may leave it idle for longer.
#[tokio::test(flavor = "multi_thread")]
async fn silent_connections_are_closed_and_idle_ones_are_kept() {
    let running = Running::start().await;
    let address = running.service.as_ref().unwrap().address();
    let listen = async |said: &'static str| {
        let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
        stream.write_all(said.as_bytes()).await.unwrap();
        let mut heard = Vec::new();
        let ended = stream.read_to_end(&mut heard);
        // A reset also ends the connection.
        let _ = tokio::time::timeout(Duration::from_secs(25), ended)
            .await
            .expect("it is closed");
    };
    let ask = async |stream: &mut TcpStream| {
        stream
            .write_all(b"GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n")
            .await
            .unwrap();
        assert!(
            stream.read(&mut [0; 4_096]).await.unwrap() > 0,
            "it is open"
        );
    };
    let mut idle = TcpStream::connect(address).await.unwrap();
    ask(&mut idle).await;
    // Headers that come byte by byte would never end.
    let trickle = async {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let says = b"GET /healthz HTTP/1.1\r\nx: "
            .iter()
            .chain(std::iter::repeat(&b'y'));
        for byte in says.take(100) {
            if stream.write_all(&[*byte]).await.is_err() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
        panic!("it is listened to for 25 s");
    };
    tokio::join!(listen(""), listen("PRI "), listen("GET / HT"), trickle);
    ask(&mut idle).await;
}
