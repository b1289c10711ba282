//! Chooses the router for each request. The startup router is swapped for the real one when the
//! instance opens.
//!
//! Startup lasts as long as the migrations do. In the meantime, probes get a response, and all
//! other requests wait.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::header::CONNECTION;
use axum::http::{HeaderValue, Version};
use axum::middleware::from_fn;
use axum::response::Response;
use axum::routing::any;
use axum::{Json, Router};
use serde_json::json;
use tokio::sync::SetOnce;
use tower::ServiceExt as _;

use super::access::{OverClientLimit, PROBE_PATHS};
use super::layers;
use crate::domain::code::Code;
use crate::service::problem::Problem;

/// The router used during startup, and the one that replaces it.
pub(in crate::service) struct Routes {
    starting: Router,
    started: Arc<SetOnce<Router>>,
}

impl Routes {
    pub(super) fn new() -> Self {
        let started = Arc::new(SetOnce::new());
        let starting = Router::new().fallback(respond_during_start);
        Self {
            starting: starting.with_state(started.clone()),
            started,
        }
    }

    /// The router for a request that arrives now.
    pub(super) fn current(&self) -> Router {
        self.started.get().unwrap_or(&self.starting).clone()
    }

    /// Hands the waiting requests, and all later ones, to `router`. Only the first call has any
    /// effect.
    pub(in crate::service) fn finish_startup_with(&self, router: Router) {
        let _ = self.started.set(router);
    }

    /// Rejects the waiting requests after startup has failed.
    pub(in crate::service) fn reject_waiting_requests(&self) {
        self.finish_startup_with(not_ready_router());
    }
}

async fn respond_during_start(
    State(started): State<Arc<SetOnce<Router>>>,
    request: Request,
) -> Response {
    let is_http1 = request.version() < Version::HTTP_2;
    let is_probe = PROBE_PATHS.contains(&request.uri().path());
    let is_beyond_limit = request.extensions().get::<OverClientLimit>().is_some();
    let router = if is_probe || is_beyond_limit {
        not_ready_router()
    } else {
        started.wait().await.clone()
    };
    let Ok(mut response) = router.oneshot(request).await;
    // This request arrived while the instance was still starting, and the start may fail. Close the
    // connection after the response, so that a load balancer does not keep sending requests over
    // it.
    if is_http1 {
        let close = HeaderValue::from_static("close");
        response.headers_mut().insert(CONNECTION, close);
    }
    response
}

/// Builds the router for an instance that is alive but not ready.
fn not_ready_router() -> Router {
    let detail = "the instance is starting, and may be migrating the database";
    Router::new()
        .route("/healthz", any(async || Json(json!({"status": "ok"}))))
        .fallback(async move || {
            Problem::unavailable(Code::NotReady, detail, Duration::from_secs(1))
        })
        .layer(from_fn(layers::serve_during_startup))
}
