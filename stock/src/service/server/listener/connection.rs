//! Serves one connection, enforcing its timeouts and memory limits.

use std::error::Error;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{Request, Response, Version};
use futures_util::TryFutureExt as _;
use hyper::body::{Body as _, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use metrics::gauge;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use super::activity::{Activity, InFlightResponseBody};
use super::slots::{ConnectionSlots, Slot};
use crate::error_chain::chain;
use crate::metrics::GaugeIncrement;
use crate::service::server::access::{OverClientLimit, PROBE_PATHS};
use crate::service::server::routes::Routes;

/// How long a client has to complete the handshake and send the headers of its first request.
const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// How long to wait for an idle client to acknowledge that its connection is closing.
const IDLE_CLOSE_ACK_TIMEOUT: Duration = Duration::from_secs(1);

/// How often the service checks that HTTP/2 clients are still there.
const HTTP2_PING_INTERVAL: Duration = Duration::from_secs(15);

/// The maximum size of the request line and headers. It leaves room for 1,000 ids in the URL.
const MAX_HEADER_BYTES: u16 = 32 * 1024;

/// How many bytes of body data an HTTP/2 client may send before the service has read them.
const HTTP2_WINDOW_BYTES: u32 = 65_535;

/// The maximum number of concurrent requests on one HTTP/2 connection.
const MAX_HTTP2_STREAMS: u32 = 32;

/// An accepted connection.
pub(super) struct Connection {
    pub(super) routes: Arc<Routes>,
    pub(super) idle_timeout: Duration,
    pub(super) slots: Arc<ConnectionSlots>,
    pub(super) slot: Slot,
    pub(super) activity: Arc<Activity>,
    /// Cancel this to close the connection once its requests in flight have finished.
    pub(super) closing: CancellationToken,
}

impl Connection {
    /// Serves the connection until it closes. Closes it early if the first request does not arrive
    /// in time.
    pub(super) async fn serve(self, stream: TcpStream, tls: Option<TlsAcceptor>) {
        let _open = GaugeIncrement::new(gauge!("stock_http_connections"));
        // Turn off Nagle's algorithm, because responses are small and the client waits for each.
        let _ = stream.set_nodelay(true);
        let served = async {
            let Some(tls) = tls else {
                return self.serve_http(stream).await;
            };
            // Box the TLS future, so that plain connections do not reserve its memory.
            let secure = Box::pin(async {
                match tls.accept(stream).await {
                    Ok(stream) => self.serve_http(stream).await,
                    Err(error) => log_connection_error(Err(error)),
                }
            });
            secure.await;
        };
        let silent = async {
            tokio::time::sleep(FIRST_REQUEST_TIMEOUT).await;
            if self.activity.has_had_request() && !self.slot.is_spare {
                pending::<()>().await;
            }
        };
        tokio::select! {
            // Poll the connection first, so that a request that has arrived is read before the
            // connection is closed.
            biased;
            () = served => {}
            () = silent => tracing::debug!("closed a connection that sent no request in time"),
            () = self.slots.wait_until_evicted(&self.activity), if self.slot.is_spare => {
                tracing::debug!("closed a spare connection to make room for a newer one");
            }
        }
    }

    async fn serve_http(&self, stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) {
        let builder = self.http_connection_builder();
        let service = service_fn(|request| self.respond(request));
        let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
        let is_idle = tokio::select! {
            biased;
            result = connection.as_mut() => return log_connection_error(result),
            () = self.closing.cancelled() => false,
            // Shut down an idle connection. It also counts as idle while the client has sent only
            // part of its headers, or does not read the response.
            () = self.activity.wait_until_idle_for(self.idle_timeout) => true,
        };
        connection.as_mut().graceful_shutdown();
        tokio::select! {
            result = connection => log_connection_error(result),
            () = self.activity.wait_until_idle_for(IDLE_CLOSE_ACK_TIMEOUT), if is_idle => {}
        }
    }

    fn http_connection_builder(&self) -> Builder<TokioExecutor> {
        let mut builder = Builder::new(TokioExecutor::new());
        builder
            .http1()
            .header_read_timeout(None)
            .max_buf_size(MAX_HEADER_BYTES.into())
            .keep_alive(!self.slot.is_spare);
        builder
            .http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(HTTP2_PING_INTERVAL)
            .keep_alive_timeout(HTTP2_PING_INTERVAL)
            .max_header_list_size(MAX_HEADER_BYTES.into())
            .initial_connection_window_size(HTTP2_WINDOW_BYTES)
            .initial_stream_window_size(HTTP2_WINDOW_BYTES)
            .max_concurrent_streams(MAX_HTTP2_STREAMS);
        builder
    }

    /// Passes a request to the router. On HTTP/2, each additional concurrent request takes a slot
    /// of its own, because it needs as much memory as a connection.
    fn respond(
        &self,
        mut request: Request<Incoming>,
    ) -> impl Future<Output = Result<Response<InFlightResponseBody>, !>> + use<> {
        let is_concurrent = request.version() == Version::HTTP_2 && self.activity.is_busy();
        let slot = is_concurrent
            .then(|| self.slots.try_take_regular())
            .flatten();
        if self.slot.is_spare || (is_concurrent && slot.is_none()) {
            request.extensions_mut().insert(OverClientLimit);
        }
        if self.slot.is_spare {
            self.closing.cancel();
        }
        let is_probe =
            PROBE_PATHS.contains(&request.uri().path()) && request.body().is_end_stream();
        let in_flight = self.activity.start_request(is_probe, slot);
        let responded = self.routes.current().oneshot(request);
        responded.map_ok(|response| response.map(|body| in_flight.attach_to(body)))
    }
}

/// Logs at debug level only, because an error usually just means that the client disconnected.
fn log_connection_error(result: Result<(), impl Into<Box<dyn Error + Send + Sync>>>) {
    if let Err(error) = result {
        tracing::debug!(error = %chain(&*error.into()), "a connection ended early");
    }
}
