//! An instance with 1,024 files and 512 MiB of memory outlasts 5,000 clients that finish no
//! request.

use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use testkit::eventually_within;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::support::backends::Backend;
use crate::support::own_process::own_process;
use crate::support::program::Service;
use crate::support::service::Client;

const CLIENTS: usize = 5_000;

/// Hard limits. That of memory counts all that the process may write, even if it never does.
const SMALL: &str = "ulimit -n 1024; ulimit -d 524288";

/// Docker and systemd set only the soft limit of files to 1,024.
const USUAL: &str = "ulimit -S -n 1024; ulimit -d 524288";

const TIME_LIMIT: Duration = Duration::from_mins(2);

const WARNING: &str = "the open file limit is too low for STOCK_CLIENTS";

/// Locks a unit for a second.
const ORDER: &str = r#"{"quantity": 1, "order_id": "1", "expires_in": 1, "request_id": "1"}"#;

fn head_of_lock(length: usize) -> String {
    format!(
        "POST /v1/stocks/1/0/lock HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n\
         expect: 100-continue\r\ncontent-length: {length}\r\n\r\n"
    )
}

/// Connects, and sends these bytes. The service may close the connection meanwhile.
async fn say(service: &Service, bytes: &[u8]) -> TcpStream {
    let address = service.url().trim_start_matches("http://");
    let mut stream = TcpStream::connect(address).await.unwrap();
    let _ = stream.write_all(bytes).await;
    stream
}

async fn assert_answers(stream: &mut TcpStream, status: &str) {
    let mut answer = vec![0; 4_096];
    let read = timeout(TIME_LIMIT, stream.read(&mut answer)).await;
    let answer = String::from_utf8_lossy(&answer[..read.unwrap().unwrap()]);
    assert_eq!(answer.split(' ').nth(1), Some(status), "{answer}");
}

/// Lets each client send what `bytes` returns for its number. Returns the log of the service.
async fn outlast<'a>(limits: &str, bytes: impl Fn(usize) -> &'a [u8]) -> String {
    let maximum = getrlimit(Resource::Nofile).maximum;
    let current = maximum.or(Some(2 * CLIENTS as u64));
    setrlimit(Resource::Nofile, Rlimit { current, maximum }).unwrap();
    let database = Backend::mariadb().await;
    let settings = [
        ("DATABASE_URL", &*database.url),
        ("STOCK_REPOSITORY", "row-lock"),
        ("STOCK_REQUEST_TIMEOUT", "600"),
        // The connection of the shop must outlast the gathering, because a new one finds no place.
        ("STOCK_IDLE_TIMEOUT", "3600"),
        // The stacks of the threads count as memory.
        ("TOKIO_WORKER_THREADS", "4"),
    ];
    let service = Service::start_with_limits(limits, &settings).await;
    let shop = Client::new(service.url());
    shop.make(1, 5).await;
    // This order has its place before the crowd, and its hold begins in the middle of it.
    let mut order = say(&service, head_of_lock(ORDER.len()).as_bytes()).await;
    assert_answers(&mut order, "100").await;

    let mut crowd = Vec::new();
    let gather = async {
        for number in 0..CLIENTS {
            crowd.push(say(&service, bytes(number)).await);
        }
    };
    let gathered = timeout(TIME_LIMIT, gather).await;
    assert!(gathered.is_ok(), "only {} could connect", crowd.len());

    assert_eq!(service.get("/healthz").await.status(), 200);
    let is_ready = async || service.get("/readyz").await.status() == 200;
    eventually_within(TIME_LIMIT, is_ready).await;
    order.write_all(ORDER.as_bytes()).await.unwrap();
    assert_answers(&mut order, "200").await;
    let has_expired = async || {
        tokio::time::sleep(Duration::from_millis(100)).await;
        let holds = shop.get("/v1/orders/1/holds").await;
        holds.body["items"][0]["state"] == "expired"
    };
    eventually_within(TIME_LIMIT, has_expired).await;

    drop(crowd);
    let serves_others = async || service.get("/v1/stocks/1/0").await.status() == 200;
    eventually_within(TIME_LIMIT, serves_others).await;
    let log = service.log();
    assert!(!log.contains("Too many open files"), "{log}");
    log
}

#[tokio::test(flavor = "multi_thread")]
async fn probes_respond_and_holds_expire_despite_5000_idle_connections() {
    own_process!();
    let log = outlast(SMALL, |_| b"").await;
    assert!(log.contains(WARNING), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn probes_respond_and_holds_expire_despite_5000_unfinished_request_heads() {
    own_process!();
    let head = format!("GET / HTTP/1.1\r\nx: {}", "y".repeat(32_000));
    outlast(SMALL, |_| head.as_bytes()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn probes_respond_and_holds_expire_despite_many_large_slow_bodies() {
    own_process!();
    let request = head_of_lock(1_000_000) + &" ".repeat(900_000);
    // The first ones send more than the memory has. The others find no place anyway.
    let length = |number| if number < 700 { request.len() } else { 1_000 };
    outlast(SMALL, |number| &request.as_bytes()[..length(number)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_service_raises_a_low_soft_limit_of_open_files_and_survives_5000_clients() {
    own_process!();
    let head = format!("GET / HTTP/1.1\r\nx: {}", "y".repeat(32_000));
    let log = outlast(USUAL, |_| head.as_bytes()).await;
    assert!(!log.contains(WARNING), "{log}");
}
