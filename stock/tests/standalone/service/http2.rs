//! HTTP/2 connections have the same limits as others.

use std::time::Duration;

use axum::body::Body;
use futures_util::StreamExt as _;
use hyper::body::Incoming;
use hyper::client::conn::http2::{SendRequest, handshake};
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use testkit::eventually;
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::support::service::Running;

const PATIENCE: Duration = Duration::from_secs(60);

/// A client that answers pings, and never closes its connection.
struct Client {
    sender: SendRequest<Body>,
    connection: JoinHandle<hyper::Result<()>>,
}

impl Client {
    async fn of(running: &Running) -> Self {
        let address = running.service.as_ref().unwrap().address();
        let stream = TokioIo::new(TcpStream::connect(address).await.unwrap());
        let (sender, connection) = handshake(TokioExecutor::new(), stream).await.unwrap();
        let connection = tokio::spawn(connection);
        Self { sender, connection }
    }

    async fn get(&self, path: &str) -> Response<Incoming> {
        let request = Request::get(format!("http://localhost{path}"));
        let request = request.body(Body::empty()).unwrap();
        self.sender.clone().send_request(request).await.unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_connection_is_closed_and_one_with_a_stream_of_events_is_not() {
    let running = Running::with(|service| service.idle_timeout = Duration::from_secs(4)).await;
    let watching = Client::of(&running).await;
    let events = watching.get("/v1/room/stream").await.into_body();
    let mut events = Body::new(events).into_data_stream();
    let idle = Client::of(&running).await;
    assert_eq!(idle.get("/healthz").await.status(), 200);

    let closed = timeout(PATIENCE, idle.connection).await;
    assert!(closed.is_ok(), "the idle connection is still open");
    assert_eq!(watching.get("/healthz").await.status(), 200);
    events.next().await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_in_flight_counts_as_a_client() {
    let running = Running::with(|service| service.clients = 2).await;
    let client = Client::of(&running).await;
    let first = client.get("/v1/room/stream").await;
    let second = client.get("/v1/room/stream").await;
    assert!(first.status() == 200 && second.status() == 200);
    assert_eq!(client.get("/v1/stocks").await.status(), 503);
    assert_eq!(client.get("/healthz").await.status(), 200);
    drop(second);
    eventually(PATIENCE, async || {
        client.get("/v1/stocks").await.status() == 200
    })
    .await;
}
