//! Runs copies of the service as processes, and checks that the manual shows its source.

use std::process::{Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{ConnectOptions as _, Executor as _, SqliteConnection};
use tempfile::TempDir;
use testkit::documents::Document;
use testkit::{Mode, PATIENCE, Port, Proxy, RedisServer, eventually};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

/// The request of the tests that pay one order.
const PAY: &str = "POST /orders/1/pay";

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

    async fn connect(&self, file: &str) -> SqliteConnection {
        let options = SqliteConnectOptions::new().filename(self.folder.path().join(file));
        options.busy_timeout(PATIENCE).connect().await.unwrap()
    }

    /// Makes every charge wait until the returned connection is dropped.
    async fn stall_provider(&self) -> SqliteConnection {
        let mut connection = self.connect("provider.db").await;
        connection.execute("BEGIN IMMEDIATE").await.unwrap();
        connection
    }

    async fn order_state(&self) -> String {
        let query = sqlx::query_scalar("SELECT state FROM orders");
        let mut orders = self.connect("orders.db").await;
        query.fetch_one(&mut orders).await.unwrap()
    }

    /// Returns how many requests the provider got for each payment that it took.
    async fn charges(&self) -> Vec<i64> {
        let query = sqlx::query_scalar("SELECT requests FROM results WHERE is_paid");
        let mut provider = self.connect("provider.db").await;
        query.fetch_all(&mut provider).await.unwrap()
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

    /// Sends a request without waiting for its response. A second line is its body.
    async fn begin(&self, request: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.port.addr()).await.unwrap();
        let (line, body) = request.split_once('\n').unwrap_or((request, ""));
        let length = body.len();
        let request = format!("{line} HTTP/1.0\r\ncontent-length: {length}\r\n\r\n{body}");
        stream.write_all(request.as_bytes()).await.unwrap();
        stream
    }

    /// Sends [`PAY`], and returns once the service is calling the provider.
    async fn begin_payment(&mut self) -> TcpStream {
        let stream = self.begin(PAY).await;
        let mut lines = BufReader::new(self.process.stdout.as_mut().unwrap()).lines();
        let charging = async {
            while !lines
                .next_line()
                .await
                .unwrap()
                .unwrap()
                .starts_with("charging")
            {}
        };
        tokio::time::timeout(PATIENCE, charging).await.unwrap();
        stream
    }

    async fn send(&self, request: &str) -> (u16, String) {
        response(self.begin(request).await).await
    }

    async fn until(&self, request: &str, status: u16) {
        eventually(async || self.send(request).await.0 == status).await;
    }

    fn signal(&self, signal: Signal) {
        let id = self.process.id().unwrap().try_into().unwrap();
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
    let (paid, ()) = tokio::join!(service.send("POST /orders/1/pay"), terminating);
    assert_eq!(paid.0, 200);
    let output = service.ended().await;
    assert!(output.status.success(), "{output:?}");
    let log = String::from_utf8(output.stdout).unwrap();
    assert!(!log.contains("does not release guards"), "{log}");
    assert_eq!(server.keys("*").await, server.keys("redlock:*").await);
}

#[tokio::test]
async fn a_payment_is_charged_once_if_it_is_retried_after_409_and_after_200() {
    let shop = Shop::open().await;
    let (mut first, second) = (Service::start(&shop).await, Service::start(&shop).await);
    let slow_provider = shop.stall_provider().await;
    let payment = first.begin_payment().await;
    assert_eq!(second.send(PAY).await.0, 409);
    drop(slow_provider);
    assert_eq!(response(payment).await.0, 200);

    second.until(PAY, 200).await;
    first.until(PAY, 200).await;
    assert_eq!(shop.charges().await, [1]);
}

#[tokio::test]
async fn a_payment_keeps_its_lock_and_finishes_if_its_client_leaves_even_during_a_shutdown() {
    let shop = Shop::open().await;
    let (mut first, second) = (Service::start(&shop).await, Service::start(&shop).await);
    let slow_provider = shop.stall_provider().await;
    let payment = first.begin_payment().await;
    disconnect(payment).await;
    first.signal(Signal::TERM);
    // Gives a service that abandons the payment time to release its lock.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let lock = second.send("GET /orders/1/lock").await.1;
    assert!(lock.starts_with("held by"), "{lock}");

    drop(slow_provider);
    assert!(first.ended().await.status.success());
    assert_eq!(shop.order_state().await, "paid");
    second.until(PAY, 200).await;
    assert_eq!(shop.charges().await, [1]);
}

#[tokio::test]
async fn a_payment_is_charged_once_if_its_holder_is_frozen_past_its_lease() {
    let shop = Shop::open().await;
    let (mut first, second) = (Service::start(&shop).await, Service::start(&shop).await);
    let slow_provider = shop.stall_provider().await;
    let payment = first.begin_payment().await;
    first.signal(Signal::STOP);
    drop(slow_provider);

    second.until(PAY, 200).await;
    first.signal(Signal::CONT);
    assert_eq!(response(payment).await.0, 503, "the late write is rejected");
    first.until(PAY, 200).await;
    assert_eq!(shop.charges().await, [2]);
}

#[tokio::test]
async fn a_declined_card_gets_402_and_the_next_card_is_charged_once_despite_a_lost_answer() {
    let shop = Shop::open().await;
    let service = Service::start(&shop).await;
    for _ in 0..2 {
        service.until(&format!("{PAY}\ndeclined"), 402).await;
        assert_eq!(shop.order_state().await, "unpaid");
    }

    // `FAIL` reports an error, but keeps the row.
    let lose_answer = "CREATE TRIGGER lose_answer AFTER INSERT ON results
        BEGIN SELECT RAISE(FAIL, 'the answer is lost'); END";
    let mut provider = shop.connect("provider.db").await;
    provider.execute(lose_answer).await.unwrap();
    service.until(PAY, 503).await;
    assert_eq!(shop.charges().await, [1]);
    service.until(PAY, 200).await;
    assert_eq!(shop.charges().await, [2]);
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

#[test]
fn the_web_example_uses_the_statements_of_the_readme() {
    let readme = Document::read("redlock/README.md");
    // The example's orders have one more column.
    let source = include_str!("../src/orders.rs");
    let source = source.replace(", declines = ?", "");
    let source = source.replace(", declines FROM", " FROM");
    for line in readme.in_language("sql").next().unwrap().text.lines() {
        let (statement, _comment) = line.split_once(';').unwrap();
        let placeholder = |sql: String, name| sql.replace(name, "?");
        let names = [":id", ":token", ":new"].into_iter();
        let statement = names.fold(statement.to_owned(), placeholder);
        assert!(source.contains(&format!("\"{statement}\"")), "{statement}");
    }
}
