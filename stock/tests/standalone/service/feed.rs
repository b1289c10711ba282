//! The change feed on SQLite: pruning, locks, and what a client asks for.

use std::time::Duration;

use reqwest::Method;
use stock::Inventory;
use testkit::eventually;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;

use crate::support::backends::Backend;
use crate::support::figures::figure;
use crate::support::followed::Followed;
use crate::support::own_process::own_process;
use crate::support::service::Running;

#[tokio::test(flavor = "multi_thread")]
async fn an_open_sqlite_write_transaction_does_not_block_the_feed() {
    let mut shop = Followed::open(Backend::sqlite().await).await;
    shop.add(2).await;
    let stopped = shop.uncommitted_changes(1).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    stopped.commit().await.unwrap();
    assert_eq!(shop.next().await, [(1, 1)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_feed_cursor_with_impossible_gap_ranges_is_rejected() {
    let running = Running::start().await;
    let repeated = format!("1002{}", ",1-1000".repeat(1_000));
    let wrong = [
        &repeated,
        "9,5-6,2-3",
        "9,2-4,4-5",
        "9,2-3,4-5",
        "9,5-4",
        "9,0-1,3-4",
        "9,8-9",
        "9,10-11",
    ];
    for cursor in wrong {
        let path = format!("/v1/changes?after={cursor}");
        let answer = running.client.get(&path).await;
        answer.is_problem(422, "invalid_request");
        assert!(answer.body.to_string().len() < 500, "{answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_feed_returns_json_unless_the_accept_header_prefers_an_event_stream() {
    let running = Running::start().await;
    let (json, stream) = ("application/json", "text/event-stream");
    for (accept, expected) in [
        ("application/json, text/event-stream", json),
        ("text/event-stream,application/json", json),
        ("*/*", json),
        ("text/event-stream;q=0", json),
        ("text/event-stream;q=0.5, */*", json),
        ("text/event-stream", stream),
        ("Text/Event-Stream; charset=utf-8", stream),
        ("text/event-stream, */*", stream),
        ("application/json; q=0.9, text/event-stream", stream),
    ] {
        let request = running.client.ask(Method::GET, "/v1/changes");
        let answer = request.header("accept", accept).send().await.unwrap();
        assert_eq!(answer.headers()["content-type"], expected, "{accept}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cors_allows_the_last_event_id_and_trace_headers() {
    let origin = "https://shop.example";
    let running = Running::with(|settings| {
        settings.origins = vec![origin.parse().unwrap()];
    });
    let running = running.await;
    let preflight = running
        .client
        .ask(Method::OPTIONS, "/v1/changes")
        .header("origin", origin)
        .header("access-control-request-method", "GET")
        .header("access-control-request-headers", "last-event-id");
    let answer = preflight.send().await.unwrap();
    let allowed = &answer.headers()["access-control-allow-headers"];
    for header in ["last-event-id", "traceparent", "tracestate"] {
        assert!(allowed.to_str().unwrap().contains(header), "{allowed:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_is_closed_if_its_client_stops_reading_but_not_if_it_is_quiet() {
    own_process!();
    stock::internals::metrics::install();
    let idle_timeout = Duration::from_secs(1);
    let running = Running::with(|settings| settings.idle_timeout = idle_timeout).await;
    let address = running.service.as_ref().unwrap().address();
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4_096).unwrap();
    let mut stream = socket.connect(address).await.unwrap();
    let request = "GET /v1/changes?after=0 HTTP/1.1\r\nhost: localhost\r\n\
        accept: text/event-stream\r\n\r\n";
    stream.write_all(request.as_bytes()).await.unwrap();
    assert!(stream.read(&mut [0; 4_096]).await.unwrap() > 0);
    let is_open = || figure("stock_http_connections") > 0;
    tokio::time::sleep(3 * idle_timeout).await;
    assert!(is_open(), "a stream that waits for changes was closed");

    // Write changes until the buffers of the socket are full.
    let inventory = Inventory::builder(&running.database())
        .open()
        .await
        .unwrap();
    inventory.create_all([("MUG", 0)]).await.unwrap();
    eventually(async || {
        inventory.basket().add([("MUG", 1); 500]).await.unwrap();
        !is_open()
    })
    .await;
}
