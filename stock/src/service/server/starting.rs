//! Answers probes while the instance opens, which takes as long as its migrations. Other requests wait for the service.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::middleware::from_fn;
use axum::response::Response;
use axum::routing::any;
use axum::{Json, Router};
use hyper::Request;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tower::ServiceExt as _;

use super::layers;
use crate::service::problem::{Code, Problem};
use crate::service::{BoundListener, Service};

/// How many connections are open at once.
const CONNECTIONS: usize = 128;

/// How many requests wait for the service. The other connections stay free for probes.
const WAITING: usize = 64;

/// How long a handshake may take, and the head of a request.
const PATIENCE: Duration = Duration::from_secs(5);

/// The most bytes of a head.
const HEAD: usize = 32 << 10;

/// The pause after the system refused a connection.
const PAUSE: Duration = Duration::from_millis(100);

/// The connections that arrive before the service is open. Each one ends after its first request.
#[derive(Debug, Default)]
pub(crate) struct Starting {
    routes: watch::Sender<Option<Router>>,
}

impl Starting {
    /// Accepts connections until the future is dropped. Those that are open then continue.
    pub(crate) async fn accept(&self, bound: &BoundListener) -> Infallible {
        let places = Arc::new(Semaphore::new(CONNECTIONS));
        let waiting = Arc::new(Semaphore::new(WAITING));
        loop {
            // The semaphore is never closed.
            let place = places.clone().acquire_owned().await;
            let Ok((stream, _)) = bound.listener.accept().await else {
                sleep(PAUSE).await;
                continue;
            };
            let early = Early {
                routes: self.routes.subscribe(),
                waiting: waiting.clone(),
            };
            let served = early.serve(stream, bound.tls.clone());
            tokio::spawn(async move {
                served.await;
                drop(place);
            });
        }
    }

    /// Lets the service answer the requests that wait.
    pub(crate) fn hand_over(self, service: &Service) {
        if !self.routes.is_closed() {
            self.routes.send_replace(Some(service.router.clone()));
        }
    }
}

/// One such connection.
#[derive(Clone)]
struct Early {
    routes: watch::Receiver<Option<Router>>,
    waiting: Arc<Semaphore>,
}

impl Early {
    async fn serve(self, stream: TcpStream, tls: Option<TlsAcceptor>) {
        let Some(tls) = tls else {
            return self.speak(stream).await;
        };
        if let Ok(Ok(stream)) = timeout(PATIENCE, tls.accept(stream)).await {
            self.speak(stream).await;
        }
    }

    async fn speak(self, stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) {
        let asked = Arc::new(Notify::new());
        let service = service_fn({
            let asked = asked.clone();
            move |request| {
                asked.notify_one();
                self.clone().answer(request)
            }
        });
        let mut builder = Builder::new(TokioExecutor::new());
        builder.http1().keep_alive(false).max_buf_size(HEAD);
        let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
        tokio::select! {
            biased;
            _ = connection.as_mut() => return,
            () = asked.notified() => connection.as_mut().graceful_shutdown(),
            () = sleep(PATIENCE) => return,
        }
        if let Err(error) = connection.await {
            tracing::debug!(%error, "a connection ended early");
        }
    }

    async fn answer(mut self, request: Request<Incoming>) -> Result<Response, Infallible> {
        let routes = match request.uri().path() {
            "/healthz" | "/readyz" => self.routes.borrow().clone(),
            _ => self.wait().await,
        };
        routes.unwrap_or_else(not_open).oneshot(request).await
    }

    /// The routes of the open service. `None` if too many requests wait, or the start fails.
    async fn wait(&mut self) -> Option<Router> {
        let _place = self.waiting.try_acquire().ok()?;
        self.routes.wait_for(Option::is_some).await.ok()?.clone()
    }
}

/// The routes of an instance that lives, but is not ready.
fn not_open() -> Router {
    let detail = "the instance is starting, and may be migrating the database";
    Router::new()
        .route("/healthz", any(async || Json(json!({"status": "ok"}))))
        .fallback(async move || {
            Problem::unavailable(Code::NotReady, detail, Duration::from_secs(1))
        })
        .layer(from_fn(layers::serve_early))
}
