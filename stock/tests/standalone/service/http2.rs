//! HTTP/2 connections have the same limits as others.

use std::time::{Duration, Instant};

use axum::body::Body;
use futures_util::StreamExt as _;
use hyper::body::Incoming;
use hyper::client::conn::http2::{SendRequest, handshake};
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use testkit::{PATIENCE, eventually};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::support::service::Running;

/// A client that answers pings, and never closes its connection.
struct Client {
    sender: SendRequest<Body>,
    connection: JoinHandle<hyper::Result<()>>,
}

impl Client {
    /// Connects, and sends a first request. Tries again if a stall of this machine has left the
    /// connection idle for too long.
    async fn asking(running: &Running, path: &str) -> (Self, Response<Incoming>) {
        let address = running.service.as_ref().unwrap().address();
        let attempt = async || {
            let stream = TokioIo::new(TcpStream::connect(address).await.unwrap());
            let (sender, connection) = handshake(TokioExecutor::new(), stream).await?;
            let connection = tokio::spawn(connection);
            let client = Self { sender, connection };
            let answer = client.try_get(path).await?;
            hyper::Result::Ok((client, answer))
        };
        let until = Instant::now() + PATIENCE;
        loop {
            match attempt().await {
                Ok(answered) => return answered,
                Err(error) => assert!(Instant::now() < until, "{error}"),
            }
        }
    }

    async fn try_get(&self, path: &str) -> hyper::Result<Response<Incoming>> {
        let request = Request::get(format!("http://localhost{path}"));
        let request = request.body(Body::empty()).unwrap();
        self.sender.clone().send_request(request).await
    }

    async fn get(&self, path: &str) -> Response<Incoming> {
        self.try_get(path).await.unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_http2_connection_is_closed_unless_it_has_an_event_stream() {
    let running = Running::with(|service| service.idle_timeout = Duration::from_secs(4)).await;
    let (watching, events) = Client::asking(&running, "/v1/room/stream").await;
    let mut events = Body::new(events.into_body()).into_data_stream();
    let (idle, health) = Client::asking(&running, "/healthz").await;
    assert_eq!(health.status(), 200);
    drop(health);

    let closed = timeout(PATIENCE, idle.connection).await;
    assert!(closed.is_ok(), "the idle connection is still open");
    assert_eq!(watching.get("/healthz").await.status(), 200);
    events.next().await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn each_http2_request_in_flight_counts_towards_the_client_limit() {
    let running = Running::with(|service| service.clients = 2).await;
    let (client, first) = Client::asking(&running, "/v1/room/stream").await;
    let second = client.get("/v1/room/stream").await;
    assert!(first.status() == 200 && second.status() == 200);
    assert_eq!(client.get("/v1/stocks").await.status(), 503);
    assert_eq!(client.get("/healthz").await.status(), 200);
    drop(second);
    eventually(async || client.get("/v1/stocks").await.status() == 200).await;
}
