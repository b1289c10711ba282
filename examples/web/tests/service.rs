//! Runs copies of the service as processes, and checks that the manual shows its source.

use std::cell::Cell;
use std::process::{Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use sqlx::ConnectOptions as _;
use sqlx::sqlite::SqliteConnectOptions;
use tempfile::TempDir;
use testkit::documents::Document;
use testkit::{Mode, PATIENCE, Port, Proxy, RedisServer, eventually};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::net::unix::pipe;
use tokio::process::{Child, Command};

const INVOICE: &str = "POST /orders/1/invoice";

/// What the copies of the service share.
struct Shop {
    node: RedisServer,
    folder: TempDir,
}

impl Shop {
    async fn open() -> Self {
        let node = RedisServer::start().await.unwrap();
        // Without `INFO`, the new server votes at once.
        let rules = ["ACL", "SETUSER", "default", "-info"];
        node.command(&rules).await.unwrap();
        let folder = TempDir::new().unwrap();
        Self { node, folder }
    }

    /// Asks for the invoice, and returns once the service is rendering it. The letterhead is a
    /// pipe, so the rendering cannot finish until the returned end of the pipe is dropped.
    async fn begin_slow_invoice(&self, service: &Service) -> (TcpStream, pipe::Sender) {
        let path = self.folder.path().join("letterhead.txt");
        let created = Command::new("mkfifo").arg(&path).status().await;
        assert!(created.unwrap().success());
        let request = service.begin(INVOICE).await;
        let letterhead = Cell::new(None);
        eventually(async || {
            // Opening fails until the service has opened the other end.
            let opened = pipe::OpenOptions::new().open_sender(&path);
            opened.map(|sender| letterhead.set(Some(sender))).is_ok()
        })
        .await;
        std::fs::remove_file(path).unwrap();
        (request, letterhead.take().unwrap())
    }

    /// Checks that the order was written once, with an invoice that this process rendered, and that
    /// each of the services returns that invoice.
    async fn assert_one_invoice(&self, rendered_by: u32, services: &[&Service]) {
        let invoice = format!("Invoice for order 1, rendered by process {rendered_by}\n");
        for service in services {
            assert_eq!(service.until(INVOICE, 200).await, invoice);
        }
        let options = SqliteConnectOptions::new().filename(self.folder.path().join("invoices.db"));
        let mut orders = options.busy_timeout(PATIENCE).connect().await.unwrap();
        let stored = sqlx::query_as("SELECT invoice, writes FROM orders");
        let stored: (String, i64) = stored.fetch_one(&mut orders).await.unwrap();
        assert_eq!(stored, (invoice, 1));
    }
}

struct Service {
    process: Child,
    port: Port,
    _network: Proxy,
}

impl Service {
    /// Returns when the service is ready.
    async fn start(shop: &Shop) -> Self {
        // Tests share the processor. The default node timeout grows with the delay.
        let network = Proxy::start(shop.node.addr()).await;
        network.set(Mode::Delay(Duration::from_millis(75)));
        let port = Port::draw().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_web"));
        command
            .arg(port.addr().to_string())
            .current_dir(&shop.folder)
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

    /// Sends a request without waiting for its response.
    async fn begin(&self, request: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.port.addr()).await.unwrap();
        let request = format!("{request} HTTP/1.0\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        stream
    }

    async fn send(&self, request: &str) -> (u16, String) {
        response(self.begin(request).await).await
    }

    /// Repeats a request until it gets this status, and returns the body.
    async fn until(&self, request: &str, status: u16) -> String {
        let body = Cell::new(String::new());
        eventually(async || {
            let (actual, text) = self.send(request).await;
            body.set(text);
            actual == status
        })
        .await;
        body.take()
    }

    fn id(&self) -> u32 {
        self.process.id().unwrap()
    }

    fn signal(&self, signal: Signal) {
        let id = self.id().try_into().unwrap();
        kill_process(Pid::from_raw(id).unwrap(), signal).unwrap();
    }

    async fn ended(self) -> Output {
        let ending = tokio::time::timeout(PATIENCE, self.process.wait_with_output());
        ending.await.unwrap().unwrap()
    }
}

/// Returns the status and the body.
async fn response(mut stream: TcpStream) -> (u16, String) {
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap();
    (status.parse().unwrap(), body.to_owned())
}

/// Ends a request as a client that gives up, and waits until the service has noticed.
async fn disconnect(mut stream: TcpStream) {
    stream.shutdown().await.unwrap();
    let mut response = Vec::new();
    assert_eq!(stream.read_to_end(&mut response).await.unwrap(), 0);
}

#[tokio::test]
async fn the_web_example_returns_200_if_free_409_if_locked_and_503_in_an_outage() {
    let shop = Shop::open().await;
    let server = &shop.node;
    let service = Service::start(&shop).await;
    assert_eq!(service.send(INVOICE).await.0, 200);
    let value = format!("ada:{}", "A".repeat(27));
    let held = ["SET", "order:2", &value, "EX", "600"];
    server.command(&held).await.unwrap();
    assert_eq!(service.send("POST /orders/2/invoice").await.0, 409);
    assert_eq!(service.send("GET /orders/2/lock").await.1, "held by ada");

    server.kill().await.unwrap();
    service.until("GET /ready", 503).await;
    assert_eq!(service.send("POST /orders/3/invoice").await.0, 503);
    assert_eq!(service.send("GET /orders/2/lock").await.0, 503);

    let (_, metrics) = service.send("GET /metrics").await;
    for outcome in ["acquired", "contended", "unavailable"] {
        let series = format!("redlock_requests_total{{outcome=\"{outcome}\"}}");
        assert!(metrics.contains(&series), "{metrics}");
    }
    service.signal(Signal::TERM);
    let log = String::from_utf8(service.ended().await.stdout).unwrap();
    assert!(log.contains("cannot connect"), "{log}");
}

#[tokio::test]
async fn on_sigterm_the_web_example_finishes_its_request_and_releases_its_locks() {
    let shop = Shop::open().await;
    let server = &shop.node;
    let service = Service::start(&shop).await;
    let exists = async |key| !server.keys(key).await.is_empty();
    eventually(|| exists("leader")).await;
    let terminating = async {
        eventually(|| exists("redlock:fence:{order:1}")).await;
        service.signal(Signal::TERM);
    };
    let (invoice, ()) = tokio::join!(service.send(INVOICE), terminating);
    assert_eq!(invoice.0, 200);
    let output = service.ended().await;
    assert!(output.status.success(), "{output:?}");
    let log = String::from_utf8(output.stdout).unwrap();
    assert!(!log.contains("does not release guards"), "{log}");
    assert_eq!(server.keys("*").await, server.keys("redlock:*").await);
}

#[tokio::test]
async fn an_invoice_is_stored_once_if_it_is_retried_after_409_and_after_200() {
    let shop = Shop::open().await;
    let (first, second) = (Service::start(&shop).await, Service::start(&shop).await);
    let (request, letterhead) = shop.begin_slow_invoice(&first).await;
    assert_eq!(second.send(INVOICE).await.0, 409);
    drop(letterhead);
    assert_eq!(response(request).await.0, 200);
    shop.assert_one_invoice(first.id(), &[&second, &first])
        .await;
}

#[tokio::test]
async fn an_invoice_keeps_its_lock_and_is_stored_if_its_client_leaves_even_during_a_shutdown() {
    let shop = Shop::open().await;
    let (first, second) = (Service::start(&shop).await, Service::start(&shop).await);
    let (request, letterhead) = shop.begin_slow_invoice(&first).await;
    disconnect(request).await;
    first.signal(Signal::TERM);
    // Gives a service that abandons the invoice time to release its lock.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let lock = second.send("GET /orders/1/lock").await.1;
    assert!(lock.starts_with("held by"), "{lock}");

    drop(letterhead);
    let rendered_by = first.id();
    assert!(first.ended().await.status.success());
    shop.assert_one_invoice(rendered_by, &[&second]).await;
}

#[tokio::test]
async fn a_holder_that_is_frozen_past_its_lease_stores_nothing_and_all_clients_get_one_invoice() {
    let shop = Shop::open().await;
    let (first, second) = (Service::start(&shop).await, Service::start(&shop).await);
    let (request, letterhead) = shop.begin_slow_invoice(&first).await;
    first.signal(Signal::STOP);
    drop(letterhead);

    let invoice = second.until(INVOICE, 200).await;
    first.signal(Signal::CONT);
    assert_eq!(response(request).await.0, 503, "the late write is rejected");
    assert_eq!(first.until(INVOICE, 200).await, invoice);
    shop.assert_one_invoice(second.id(), &[&second]).await;
}

#[test]
fn the_guide_shows_parts_of_this_program() {
    let guide = Document::read("redlock/docs/guide.md");
    let mut blocks = guide.in_language("rust,ignore").map(|block| &block.text);
    let shown = blocks.find(|text| text.starts_with("async fn invoice("));
    let shown = shown.expect("the guide shows the handler");
    let source = include_str!("../src/main.rs");
    for part in shown.split("\n\n") {
        assert!(source.contains(part), "{part}");
    }
}

#[test]
fn the_web_example_uses_the_statements_of_the_readme() {
    let readme = Document::read("redlock/README.md");
    let source = include_str!("../src/orders.rs").replace("invoice", "state");
    for line in readme.in_language("sql").next().unwrap().text.lines() {
        let (statement, _comment) = line.split_once(';').unwrap();
        let placeholder = |sql: String, name| sql.replace(name, "?");
        let names = [":id", ":token", ":new"].into_iter();
        let statement = names.fold(statement.to_owned(), placeholder);
        assert!(source.contains(&format!("\"{statement}\"")), "{statement}");
    }
}
