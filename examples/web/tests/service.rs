//! Runs the service as a process, and checks that the guide shows its source.

use std::process::{Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use testkit::documents::Document;
use testkit::{Mode, PATIENCE, Port, Proxy, RedisServer, eventually};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

struct Service {
    process: Child,
    port: Port,
    _network: Proxy,
}

impl Service {
    /// Returns when the service is ready.
    async fn start(server: &RedisServer) -> Self {
        // Without `INFO`, the new server votes at once.
        let rules = ["ACL", "SETUSER", "default", "-info"];
        server.command(&rules).await.unwrap();
        // Tests share the processor. The default node timeout grows with the delay.
        let network = Proxy::start(server.addr()).await;
        network.set(Mode::Delay(Duration::from_millis(75)));
        let port = Port::draw().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_web"));
        command
            .arg(port.addr().to_string())
            .env("REDLOCK_NODES", format!("redis://{}", network.addr()))
            .env("RUST_LOG", "redlock=warn")
            .stdout(Stdio::piped())
            .kill_on_drop(true);
        let process = command.spawn().unwrap();
        eventually(async || TcpStream::connect(port.addr()).await.is_ok()).await;
        let service = Self {
            process,
            port,
            _network: network,
        };
        service.until("GET /ready", 200).await;
        service
    }

    /// Returns the status and the body.
    async fn send(&self, request: &str) -> (u16, String) {
        let mut stream = TcpStream::connect(self.port.addr()).await.unwrap();
        let request = format!("{request} HTTP/1.0\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        let status = head.split(' ').nth(1).unwrap();
        (status.parse().unwrap(), body.to_owned())
    }

    async fn until(&self, request: &str, status: u16) {
        eventually(async || self.send(request).await.0 == status).await;
    }

    fn terminate(&self) {
        let id = self.process.id().unwrap().try_into().unwrap();
        kill_process(Pid::from_raw(id).unwrap(), Signal::TERM).unwrap();
    }

    async fn ended(self) -> Output {
        let ending = tokio::time::timeout(PATIENCE, self.process.wait_with_output());
        ending.await.unwrap().unwrap()
    }
}

#[tokio::test]
async fn the_web_example_returns_200_if_free_409_if_locked_and_503_in_an_outage() {
    let server = RedisServer::start().await.unwrap();
    let service = Service::start(&server).await;
    let paid = service.send("POST /orders/1/pay").await;
    assert_eq!(paid, (200, "order 1 is paid".to_owned()));
    let held = ["SET", "order:2", "ada", "EX", "600"];
    server.command(&held).await.unwrap();
    assert_eq!(service.send("POST /orders/2/pay").await.0, 409);
    assert_eq!(service.send("GET /orders/2/lock").await.1, "held by ada");

    server.kill().await.unwrap();
    service.until("GET /ready", 503).await;
    assert_eq!(service.send("POST /orders/3/pay").await.0, 503);
    assert_eq!(service.send("GET /orders/2/lock").await.0, 503);

    let (_, metrics) = service.send("GET /metrics").await;
    for outcome in ["acquired", "contended", "unavailable"] {
        let series = format!("redlock_requests_total{{outcome=\"{outcome}\"}}");
        assert!(metrics.contains(&series), "{metrics}");
    }
    service.terminate();
    let log = String::from_utf8(service.ended().await.stdout).unwrap();
    assert!(log.contains("cannot connect"), "{log}");
}

#[tokio::test]
async fn on_sigterm_the_web_example_finishes_its_request_and_releases_its_locks() {
    let server = RedisServer::start().await.unwrap();
    let service = Service::start(&server).await;
    let exists = async |key| !server.keys(key).await.is_empty();
    eventually(|| exists("leader")).await;
    let terminating = async {
        eventually(|| exists("redlock:fence:{order:1}")).await;
        service.terminate();
    };
    let (paid, ()) = tokio::join!(service.send("POST /orders/1/pay"), terminating);
    assert_eq!(paid.0, 200);
    let output = service.ended().await;
    assert!(output.status.success(), "{output:?}");
    let log = String::from_utf8(output.stdout).unwrap();
    assert!(!log.contains("does not release guards"), "{log}");
    assert_eq!(server.keys("*").await, server.keys("redlock:*").await);
}

#[test]
fn the_guide_shows_parts_of_this_program() {
    let guide = Document::read("redlock/docs/guide.md");
    let shown = &guide.in_language("rust,ignore").next().unwrap().text;
    let source = include_str!("../src/main.rs");
    assert!(shown.starts_with("async fn pay("), "{shown}");
    for part in shown.split("\n\n") {
        assert!(source.contains(part), "{part}");
    }
}
