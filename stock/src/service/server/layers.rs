//! What every request passes on its way to a handler and back.
//!
//! It is a single layer of axum, because each layer copies the request and allocates a future.

mod headers;
mod meters;
mod request_body;
mod slow_requests;

use std::convert::Infallible;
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

use self::meters::Meters;
use self::request_body::RequestBody;
use self::slow_requests::SlowRequests;
use super::guard::{self, Guard};
use crate::forwarding;
use crate::metrics::Counted;
use crate::service::app::App;
use crate::service::memory::BodyMemory;
use crate::service::problem::Code;
use crate::service::problem::{self, Problem};
use crate::settings::Token;

/// The target of the log lines for single requests. Users name it in `RUST_LOG`, so it must not
/// change.
const LOG_TARGET: &str = "stock::service::layers";

/// The state of the layer.
#[derive(Debug)]
pub(in crate::service) struct Front {
    app: App,
    guard: Guard,
    /// Set if pages of other origins may read responses.
    cross_origin: Option<CorsLayer>,
    memory: BodyMemory,
    meters: Meters,
    slow_requests: SlowRequests,
}

impl Front {
    pub(in crate::service) fn new(app: App, tokens: Vec<Token>) -> Self {
        let origins = &app.settings.base.origins;
        Self {
            guard: Guard::new(&app.settings.base, tokens),
            cross_origin: (!origins.is_empty()).then(|| guard::cross_origin(origins)),
            memory: BodyMemory::new(app.settings.base.body_limit),
            meters: Meters::new(),
            slow_requests: SlowRequests::new(app.inventory.clone()),
            app,
        }
    }

    /// Lets the handler respond, if the request may pass. Every error becomes a problem.
    async fn admit(&self, mut request: Request, next: Next) -> Response {
        if let Err(problem) = self.guard.admit(&mut request) {
            return problem.into_response();
        }
        // Time only the write requests of clients, for the log of slow requests. Reads are left
        // out, because a long poll for changes is slow on purpose. Requests forwarded by another
        // instance are left out, because that instance logs them.
        let is_timed = !request.method().is_safe() && is_of_client(&request);
        let stopwatch = is_timed.then(|| self.slow_requests.time(Span::current()));
        let waits = stopwatch.as_ref().map(|it| it.waits.clone());
        let handler = waits.unwrap_or_default().scope(next.run(request));
        match AssertUnwindSafe(handler).catch_unwind().await {
            Ok(response) => problem::to_problem(response),
            Err(_) => {
                tracing::error!(target: LOG_TARGET, "a request handler panicked");
                Problem::internal().into_response()
            }
        }
    }

    /// The same with the headers for other origins. Their preflight requests need no token.
    async fn admit_with(&self, cors: &CorsLayer, request: Request, next: Next) -> Response {
        let admit =
            service_fn(|request| self.admit(request, next.clone()).map(Ok::<_, Infallible>));
        cors.layer(admit).oneshot(request).await.into_response()
    }
}

/// Responds to a request to the open service.
///
/// If the rest of its body does not arrive in time, or the service is about to end, the response
/// says that the connection is closed. So a load balancer does not reuse it. Other instances keep
/// theirs, and hear that this one is no writer.
pub(in crate::service) async fn serve(
    State(front): State<Arc<Front>>,
    mut request: Request,
    next: Next,
) -> Response {
    let is_http1 = request.version() < Version::HTTP_2;
    let is_of_client = is_of_client(&request);
    let log = RequestLog::begin(&request, &front.meters);
    let body = RequestBody::of(&mut request, &front.memory);
    let span = log.span.clone();
    let mut response = match &front.cross_origin {
        Some(cors) => Box::pin(front.admit_with(cors, request, next).instrument(span)).await,
        None => front.admit(request, next).instrument(span).await,
    };
    log.end(&mut response, &front.meters);
    let is_read = match body {
        Some(body) => body.read_rest().await,
        None => true,
    };
    if is_http1 && (!is_read || (is_of_client && front.app.is_leaving())) {
        let close = HeaderValue::from_static("close");
        response.headers_mut().insert(CONNECTION, close);
    }
    response
}

/// False for a request of another instance.
fn is_of_client(request: &Request) -> bool {
    !request.uri().path().starts_with(forwarding::PREFIX)
}

/// Responds to a request that comes before the service is open.
pub(in crate::service) async fn serve_early(request: Request, next: Next) -> Response {
    let meters = Meters::new();
    let log = RequestLog::begin(&request, &meters);
    let mut response = next.run(request).instrument(log.span.clone()).await;
    log.end(&mut response, &meters);
    response
}

/// What the log, the metrics and the headers of the response need of a request.
struct RequestLog {
    id: HeaderValue,
    span: Span,
    method: Method,
    route: Option<MatchedPath>,
    is_docs: bool,
    begun: Instant,
    /// Also dropped if the client disconnects.
    _in_flight: Counted,
}

impl RequestLog {
    fn begin(request: &Request, meters: &Meters) -> Self {
        let method = request.method();
        let path = request.uri().path();
        let id = headers::request_id(request.headers());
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
            begun: Instant::now(),
            _in_flight: meters.in_flight(),
        }
    }

    fn end(self, response: &mut Response, meters: &Meters) {
        let status = response.status().as_u16();
        let took = self.begun.elapsed();
        let code = response.extensions().get::<Code>();
        let code = code.map(|code| code.name);
        // Record the fields only if the line will be logged, because a span formats its fields at
        // once.
        if tracing::enabled!(target: LOG_TARGET, Level::INFO) {
            self.span.record("status", status).record("code", code);
            let _entered = self.span.enter();
            tracing::info!(target: LOG_TARGET, micros = took.as_micros(), "request completed");
        }
        let route = self.route.as_ref().map(MatchedPath::as_str);
        meters.count_response(&self.method, route, status, code, took);
        headers::complete(response.headers_mut(), self.id, self.is_docs);
    }
}
