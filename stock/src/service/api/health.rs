//! Liveness, readiness, and metrics.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use metrics::gauge;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::domain::code::Code;
use crate::service::app::App;
use crate::service::problem::Problem;

pub(super) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(is_alive))
        .routes(routes!(is_ready))
        .routes(routes!(figures))
}

/// The process is running.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Alive {
    /// Always `ok`.
    #[schema(example = "ok")]
    status: &'static str,
}

/// The instance can serve requests. Because this endpoint needs no token, the response names
/// components and their states, but no addresses.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Ready {
    /// `ready`, or `degraded` if there are problems.
    #[schema(example = "ready")]
    status: &'static str,
    /// Always `up`.
    database: &'static str,
    /// The number of lock nodes that are known to vote, or null if the instance uses none.
    #[schema(example = 3)]
    voting: Option<usize>,
    /// The number of lock nodes needed for a quorum, or null if the instance uses none.
    #[schema(example = 2)]
    quorum: Option<usize>,
    /// Why the instance is degraded.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    problems: Vec<String>,
}

/// Check liveness
#[utoipa::path(get, path = "/healthz", tag = "service", security(()),
    responses((status = 200, description = "The process is running", body = Alive)))]
async fn is_alive() -> Json<Alive> {
    Json(Alive { status: "ok" })
}

/// Check readiness
///
/// Checks the database and any lock nodes that the instance uses, which takes at most a second. If
/// the lock nodes have no quorum, changes still succeed under row locks, so the instance stays
/// ready and reports `degraded`. It does the same if a newer version has migrated the database.
#[utoipa::path(get, path = "/readyz", tag = "service", security(()),
    responses(
        (status = 200, description = "The service is ready", body = Ready),
        (status = 503, description = "`not_ready`, with the reason", body = crate::service::problem::ProblemBody,
            content_type = "application/problem+json", headers(("retry-after" = u64, description = "How many seconds to wait before retrying")),
            example = json!({"type": "about:blank", "title": "Service Unavailable", "status": 503, "code": "not_ready", "detail": "database: no response"})),
    ))]
async fn is_ready(State(app): State<App>) -> Result<Json<Ready>, Problem> {
    if app.is_draining() {
        return Err(Problem::unavailable(
            Code::NotReady,
            "the instance is shutting down",
            Duration::from_secs(5),
        ));
    }
    let readiness = app.inventory.readiness().await?;
    let problems = readiness.problems;
    let status = if problems.is_empty() {
        "ready"
    } else {
        "degraded"
    };
    let (voting, quorum) = readiness.votes.unzip();
    Ok(Json(Ready {
        status,
        database: "up",
        voting,
        quorum,
        problems,
    }))
}

/// Get Prometheus metrics
#[utoipa::path(get, path = "/metrics", tag = "service",
    responses((status = 200, description = "The metrics, in the Prometheus text format", body = String, content_type = "text/plain")))]
async fn figures(State(app): State<App>) -> Response {
    let tasks = tokio::runtime::Handle::current()
        .metrics()
        .num_alive_tasks();
    for (name, count) in [
        ("stock_tasks", tasks),
        ("stock_requests_under_way", app.tasks.len()),
    ] {
        gauge!(name).set(f64::from(u32::try_from(count).unwrap_or(u32::MAX)));
    }
    (
        [(CONTENT_TYPE, "text/plain; version=0.0.4")],
        crate::metrics::rendered(),
    )
        .into_response()
}
