//! Load balancers and proxies: their health checks, and their use of connections.

use std::time::{Duration, Instant};

use serde_json::json;
use testkit::eventually;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::support::service::Running;

/// How long the service waits for the rest of a body, when it knows its response.
const BODY_WAIT: Duration = Duration::from_secs(1);

/// A connection to a service.
struct Connection(TcpStream);

impl Connection {
    async fn to(running: &Running) -> Self {
        Self(
            TcpStream::connect(running.service.as_ref().unwrap().address())
                .await
                .unwrap(),
        )
    }

    async fn send(&mut self, text: &str) {
        self.0.write_all(text.as_bytes()).await.unwrap();
    }

    /// Reads the next answer, which is short enough to come at once. Empty if the connection is
    /// closed.
    async fn answer(&mut self) -> String {
        let mut answer = vec![0; 65_536];
        let read = tokio::time::timeout(Duration::from_secs(10), self.0.read(&mut answer))
            .await
            .unwrap()
            .unwrap();
        String::from_utf8_lossy(&answer[..read]).into_owned()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn health_checks_succeed_with_http_1_0_head_and_any_host_header() {
    let running = Running::with(|service| service.hosts = vec!["stock.example".to_owned()]).await;
    for path in ["/healthz", "/readyz"] {
        for (method, rest) in [
            // HAProxy.
            ("GET", "HTTP/1.0\r\n"),
            ("HEAD", "HTTP/1.0\r\n"),
            ("GET", "HTTP/1.1\r\nHost:\r\n"),
            // Envoy and nginx send the name of their upstream, and cloud balancers an address.
            ("GET", "HTTP/1.1\r\nHost: stock_cluster\r\n"),
            (
                "HEAD",
                "HTTP/1.1\r\nHost: 10.0.0.1:8080\r\nUser-Agent: ELB-HealthChecker/2.0\r\n",
            ),
        ] {
            let mut connection = Connection::to(&running).await;
            connection
                .send(&format!("{method} {path} {rest}\r\n"))
                .await;
            let answer = connection.answer().await;
            assert!(
                answer.split(' ').nth(1) == Some("200"),
                "{method} {path} {rest}: {answer}"
            );
        }
    }
}

/// A proxy may send the head of a request before its body. A refused request must not break the
/// next one.
#[tokio::test(flavor = "multi_thread")]
async fn a_late_body_of_a_rejected_request_does_not_break_the_connection() {
    let running = Running::start().await;
    running.client.make(1, 5).await;
    let body = json!({"quantity": 1}).to_string();
    for (path, kind, status) in [
        ("/v1/stocks/x/0/lock", "application/json", "422"),
        ("/v1/stocks/1/0/lock", "text/plain", "415"),
        ("/nowhere", "application/json", "404"),
        ("/healthz", "application/json", "405"),
    ] {
        let head = format!(
            "host: localhost\r\ncontent-type: {kind}\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        let head = format!("POST {path} HTTP/1.1\r\n{head}");
        let mut connection = send_with_late_body(&running, &head, &body).await;
        let answer = connection.answer().await;
        assert!(
            answer.starts_with(&format!("HTTP/1.1 {status}")),
            "{path}: {answer}"
        );
        connection
            .send("GET /v1/stocks/1/0 HTTP/1.1\r\nhost: localhost\r\n\r\n")
            .await;
        let next = connection.answer().await;
        assert!(next.starts_with("HTTP/1.1 200"), "{path}: {next}");
    }
}

/// Sends the body a moment after the head. Starts again if a stall has made the body too late.
async fn send_with_late_body(running: &Running, head: &str, body: &str) -> Connection {
    loop {
        let mut connection = Connection::to(running).await;
        let began = Instant::now();
        connection.send(head).await;
        // The service has the head of the request, and knows its answer.
        tokio::time::sleep(Duration::from_millis(100)).await;
        connection.send(body).await;
        if began.elapsed() < BODY_WAIT {
            return connection;
        }
    }
}

/// The service does not wait for the rest of the body. The answer says that the connection will be
/// closed.
#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_request_with_an_unfinished_body_gets_connection_close() {
    let running = Running::start().await;
    let mut connection = Connection::to(&running).await;
    connection
        .send("POST /nowhere HTTP/1.1\r\nhost: localhost\r\ncontent-length: 100\r\n\r\n{")
        .await;
    let answer = connection.answer().await;
    assert!(
        answer.starts_with("HTTP/1.1 404") && answer.contains("connection: close"),
        "{answer}"
    );
    assert_eq!(connection.answer().await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_connection_is_closed_after_the_idle_timeout() {
    let running = Running::with(|service| service.idle_timeout = Duration::from_secs(1)).await;
    eventually(async || {
        let mut connection = Connection::to(&running).await;
        connection
            .send("GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n")
            .await;
        // After a stall, the connection may have been idle for too long before the request.
        if !matches!(connection.0.peek(&mut [0]).await, Ok(1)) {
            return false;
        }
        assert!(connection.answer().await.starts_with("HTTP/1.1 200"));
        assert_eq!(connection.answer().await, "");
        true
    })
    .await;
}
