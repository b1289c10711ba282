//! The middleware that every request passes through on its way to a handler and back.
//!
//! It is all one axum layer, because each extra layer would copy the request and allocate a future.

mod headers;
mod meters;
mod request_body;
mod slow_requests;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Instant;

use axum::extract::{MatchedPath, Request, State};
use axum::http::header::CONNECTION;
use axum::http::{HeaderValue, Method, Version};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use futures_util::FutureExt as _;
use tower::{Layer as _, ServiceExt as _, service_fn};
use tower_http::cors::CorsLayer;
use tracing::{Instrument as _, Level, Span, field};

use self::meters::HttpMetrics;
use self::request_body::RequestBody;
use self::slow_requests::SlowRequestLog;
use super::access::{self, AccessPolicy};
use crate::domain::code::Code;
use crate::forwarding;
use crate::metrics::GaugeIncrement;
use crate::service::app::App;
use crate::service::memory::BodyMemoryPool;
use crate::service::problem::{self, Problem};
use crate::settings::Token;

/// The target of the log lines for single requests. Users name it in `RUST_LOG`, so it must not
/// change.
const LOG_TARGET: &str = "stock::service::layers";

#[derive(Debug)]
pub(in crate::service) struct MiddlewareState {
    app: App,
    access: AccessPolicy,
    /// Set if pages from other origins are allowed to read responses.
    cross_origin: Option<CorsLayer>,
    memory: BodyMemoryPool,
    meters: HttpMetrics,
    slow_requests: SlowRequestLog,
}

impl MiddlewareState {
    pub(in crate::service) fn new(app: App, tokens: Vec<Token>) -> Self {
        let origins = &app.settings.base.origins;
        Self {
            access: AccessPolicy::new(&app.settings.base, tokens),
            cross_origin: (!origins.is_empty()).then(|| access::cors_layer(origins)),
            memory: BodyMemoryPool::new(app.settings.base.body_limit),
            meters: HttpMetrics::new(),
            slow_requests: SlowRequestLog::new(app.inventory.clone()),
            app,
        }
    }

    /// Checks access, and then runs the handler. Every error response is converted into a problem.
    async fn authorize_and_run_handler(&self, mut request: Request, next: Next) -> Response {
        if let Err(problem) = self.access.admit(&mut request) {
            return problem.into_response();
        }
        // Time only the write requests of clients, for the log of slow requests. Reads are left
        // out, because a long poll for changes is slow on purpose. Requests forwarded by another
        // instance are left out, because that instance logs them.
        let is_timed = !request.method().is_safe() && is_from_client(&request);
        let stopwatch = is_timed.then(|| self.slow_requests.start_timer(Span::current()));
        let waits = stopwatch.as_ref().map(|watch| watch.waits.clone());
        let handler = waits.unwrap_or_default().scope(next.run(request));
        match AssertUnwindSafe(handler).catch_unwind().await {
            Ok(response) => problem::library_errors_to_problems(response),
            Err(_) => {
                tracing::error!(target: LOG_TARGET, "a request handler panicked");
                Problem::internal().into_response()
            }
        }
    }

    /// Like [`authorize_and_run_handler`](Self::authorize_and_run_handler), but adds CORS headers.
    /// Preflight requests need no token.
    async fn handle_with_cors(&self, cors: &CorsLayer, request: Request, next: Next) -> Response {
        let handle = service_fn(|request| {
            self.authorize_and_run_handler(request, next.clone())
                .map(Ok::<_, !>)
        });
        cors.layer(handle).oneshot(request).await.into_response()
    }
}

/// Handles a request once the service has started.
///
/// The response says `Connection: close` if the rest of the body does not arrive in time, or if the
/// service is about to shut down, so that a load balancer does not reuse the connection. Other
/// instances keep their connections during a shutdown, and learn over them that this instance is
/// not the writer.
pub(in crate::service) async fn serve_after_startup(
    State(state): State<Arc<MiddlewareState>>,
    mut request: Request,
    next: Next,
) -> Response {
    let is_http1 = request.version() < Version::HTTP_2;
    let is_from_client = is_from_client(&request);
    let log = RequestLog::start(&request, &state.meters);
    let body = RequestBody::take_from(&mut request, &state.memory);
    let span = log.span.clone();
    let mut response = match &state.cross_origin {
        Some(cors) => Box::pin(state.handle_with_cors(cors, request, next).instrument(span)).await,
        None => {
            state
                .authorize_and_run_handler(request, next)
                .instrument(span)
                .await
        }
    };
    log.log_and_add_headers(&mut response, &state.meters);
    let is_drained = match body {
        Some(body) => body.drain().await,
        None => true,
    };
    if is_http1 && (!is_drained || (is_from_client && state.app.is_draining())) {
        let close = HeaderValue::from_static("close");
        response.headers_mut().insert(CONNECTION, close);
    }
    response
}

/// Whether the request comes from a client rather than another instance.
fn is_from_client(request: &Request) -> bool {
    !request
        .uri()
        .path()
        .starts_with(forwarding::INTERNAL_PATH_PREFIX)
}

/// Logs and counts a request that arrives while the service is still starting.
pub(in crate::service) async fn serve_during_startup(request: Request, next: Next) -> Response {
    let meters = HttpMetrics::new();
    let log = RequestLog::start(&request, &meters);
    let mut response = next.run(request).instrument(log.span.clone()).await;
    log.log_and_add_headers(&mut response, &meters);
    response
}

/// The details of a request that are kept for logging, metrics and response headers.
struct RequestLog {
    id: HeaderValue,
    span: Span,
    method: Method,
    route: Option<MatchedPath>,
    is_docs: bool,
    started: Instant,
    /// Counts the request as in flight until it is dropped, which also happens if the client
    /// disconnects.
    _in_flight: GaugeIncrement,
}

impl RequestLog {
    fn start(request: &Request, meters: &HttpMetrics) -> Self {
        let method = request.method();
        let path = request.uri().path();
        let id = headers::client_or_generated_request_id(request.headers());
        let span = tracing::error_span!(
            target: LOG_TARGET,
            "request",
            id = id.to_str().unwrap_or_default(),
            trace_id = headers::trace_id(request.headers()),
            %method,
            path,
            status = field::Empty,
            code = field::Empty,
        );
        Self {
            id,
            span,
            method: method.clone(),
            route: request.extensions().get().cloned(),
            is_docs: path.starts_with("/docs"),
            started: Instant::now(),
            _in_flight: meters.track_in_flight(),
        }
    }

    fn log_and_add_headers(self, response: &mut Response, meters: &HttpMetrics) {
        let status = response.status().as_u16();
        let took = self.started.elapsed();
        let code = response.extensions().get::<Code>();
        let code = code.map(|code| code.name());
        // Record the fields only if the line will be logged, because a span formats its fields at
        // once.
        if tracing::enabled!(target: LOG_TARGET, Level::INFO) {
            self.span.record("status", status).record("code", code);
            let _entered = self.span.enter();
            tracing::info!(target: LOG_TARGET, micros = took.as_micros(), "request completed");
        }
        let route = self.route.as_ref().map(MatchedPath::as_str);
        meters.count_response(&self.method, route, status, code, took);
        headers::add_standard_headers(response.headers_mut(), self.id, self.is_docs);
    }
}
