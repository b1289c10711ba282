//! The layers around all handlers: log, metrics, headers, unread bodies, panics.

use std::any::Any;
use std::future::poll_fn;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::{Body, HttpBody as _};
use axum::extract::{MatchedPath, Request, State};
use axum::http::header::{
    CACHE_CONTROL, CONNECTION, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, Method, Version};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt as _, stream};
use metrics::{counter, gauge, histogram};
use parking_lot::Mutex;
use tracing::{Instrument as _, field};

use super::App;
use super::code::ProblemCode;
use super::memory::BodyMemory;
use super::problem::Problem;
use crate::metrics::Counted;

/// The methods that metrics name. Clients may invent others.
const METHODS: [Method; 7] = [
    Method::GET,
    Method::HEAD,
    Method::PUT,
    Method::POST,
    Method::DELETE,
    Method::PATCH,
    Method::OPTIONS,
];

/// The id of a request in logs. The client sends it, or the service makes one.
const ID: HeaderName = HeaderName::from_static("x-request-id");

/// JSON answers are no pages, so browsers must not load or run anything.
const NOTHING: &str =
    "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The page for trying requests sets its own styles, and contains its pictures.
const DOCS: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; \
                    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// Tells nginx to pass events on at once.
const BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

const SAME_SITE: HeaderName = HeaderName::from_static("cross-origin-resource-policy");

/// How long to wait for the rest of a body after the answer is known.
const REST: Duration = Duration::from_secs(1);

/// Logs, counts and times a request. Requests without a route are counted together.
pub(super) async fn observe(route: Option<MatchedPath>, request: Request, next: Next) -> Response {
    let (id, begun) = (id(request.headers()), Instant::now());
    let (method, path) = (request.method().clone(), request.uri().path().to_owned());
    let shown = id.to_str().unwrap_or_default();
    let span = tracing::error_span!("request", id = shown, %method, path, status = field::Empty, code = field::Empty);
    // Also dropped if the client disconnects.
    let under_way = Counted::new(gauge!("stock_http_requests_in_flight"));
    let mut response = next.run(request).instrument(span.clone()).await;
    drop(under_way);
    let (status, took) = (response.status().as_u16(), begun.elapsed());
    let code = response
        .extensions()
        .get::<ProblemCode>()
        .map(|code| code.name());
    span.record("status", status).record("code", code);
    span.in_scope(|| tracing::info!(micros = took.as_micros(), "answered"));
    let method = METHODS
        .iter()
        .find(|known| **known == method)
        .map_or("other", Method::as_str);
    let route = route.map_or_else(|| "none".to_owned(), |route| route.as_str().to_owned());
    histogram!("stock_http_request_seconds", "method" => method, "route" => route.clone())
        .record(took.as_secs_f64());
    let labels = [
        ("method", method.to_owned()),
        ("route", route),
        ("status", status.to_string()),
    ];
    counter!("stock_http_requests_total", &labels).increment(1);
    if let Some(code) = code {
        counter!("stock_http_problems_total", "code" => code).increment(1);
    }
    response.headers_mut().insert(ID, id);
    response
}

/// The answer to a request whose handler panicked.
pub(super) fn panicked(_: Box<dyn Any + Send + 'static>) -> Response {
    tracing::error!("a request panicked");
    Problem::internal().into_response()
}

/// The client's id, if it can be logged.
fn id(headers: &HeaderMap) -> HeaderValue {
    let is_usable = |id: &&HeaderValue| {
        (1..=128).contains(&id.len())
            && id
                .as_bytes()
                .iter()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(byte))
    };
    let made = || {
        let id = format!("{:032x}", rand::random::<u128>());
        HeaderValue::from_str(&id).unwrap_or(HeaderValue::from_static("none"))
    };
    headers
        .get(ID)
        .filter(is_usable)
        .cloned()
        .unwrap_or_else(made)
}

/// Adds headers that the answer does not have.
pub(super) async fn add_headers(request: Request, next: Next) -> Response {
    let is_docs = request.uri().path().starts_with("/docs");
    let mut response = next.run(request).await;
    set(response.headers_mut(), is_docs);
    response
}

fn set(headers: &mut HeaderMap, is_docs: bool) {
    if headers
        .get(CONTENT_TYPE)
        .is_some_and(|kind| kind == "text/event-stream")
    {
        headers.insert(BUFFERING, HeaderValue::from_static("no"));
    }
    for (name, value) in [
        (CACHE_CONTROL, if is_docs { "no-cache" } else { "no-store" }),
        (
            CONTENT_SECURITY_POLICY,
            if is_docs { DOCS } else { NOTHING },
        ),
        (REFERRER_POLICY, "no-referrer"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (X_FRAME_OPTIONS, "DENY"),
        (SAME_SITE, "same-origin"),
    ] {
        headers
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
}

/// Reads the body to its end, because the next request on the connection begins there. If the rest does not arrive in
/// time, or the service is about to end, the answer says that the connection is closed. So a load balancer does not
/// reuse it.
///
/// The memory of the body counts until the answer, because the parsed request lives as long.
pub(super) async fn finish(
    State((app, memory)): State<(App, BodyMemory)>,
    request: Request,
    next: Next,
) -> Response {
    let is_http1 = request.version() < Version::HTTP_2;
    let (mut response, is_read) = if request.body().is_end_stream() {
        (next.run(request).await, true)
    } else {
        let (mut parts, body) = request.into_parts();
        let allowance = memory.allowance();
        parts.extensions.insert(allowance.clone());
        let body = Arc::new(Mutex::new(body.into_data_stream()));
        let lent = body.clone();
        let lent = stream::poll_fn(move |context| lent.lock().poll_next_unpin(context));
        let response = next
            .run(Request::from_parts(parts, Body::from_stream(lent)))
            .await;
        drop(allowance);
        let rest = async {
            while let Some(Ok(_)) = poll_fn(|context| body.lock().poll_next_unpin(context)).await {}
        };
        (response, tokio::time::timeout(REST, rest).await.is_ok())
    };
    if is_http1 && (!is_read || app.is_leaving()) {
        response
            .headers_mut()
            .insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_cannot_be_logged_is_replaced() {
        let with = |id: &str| {
            let headers = HeaderMap::from_iter([(ID, HeaderValue::from_str(id).unwrap())]);
            super::id(&headers)
        };
        assert_eq!(with("abc-1.2:3"), "abc-1.2:3");
        for strange in ["", "a b", "a=\"b\"", &"x".repeat(129)] {
            assert_eq!(with(strange).len(), 32, "{strange}");
        }
        assert_ne!(super::id(&HeaderMap::new()), super::id(&HeaderMap::new()));
    }
}
