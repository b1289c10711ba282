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

use crate::service::app::App;
use crate::service::problem::{Code, Problem};
use crate::service::readiness::{Condition, Effect, Fault};

pub(super) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(is_alive))
        .routes(routes!(is_ready))
        .routes(routes!(figures))
}

/// The process runs.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Alive {
    /// Always `ok`.
    #[schema(example = "ok")]
    status: &'static str,
}

/// The instance can serve requests. The path needs no token, so the response has only parts and
/// states, without addresses.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Ready {
    /// `ready`, or `degraded` if there are problems.
    #[schema(example = "ready")]
    status: &'static str,
    /// Always `up`.
    database: &'static str,
    /// The number of lock nodes that are known to vote. Null if the instance needs none.
    #[schema(example = 3)]
    voting: Option<usize>,
    /// The number of lock nodes that are needed. Null if the instance needs none.
    #[schema(example = 2)]
    quorum: Option<usize>,
    /// What does not work.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    problems: Vec<String>,
}

/// Liveness
#[utoipa::path(get, path = "/healthz", tag = "service", security(()),
    responses((status = 200, description = "The process runs", body = Alive)))]
async fn is_alive() -> Json<Alive> {
    Json(Alive { status: "ok" })
}

/// Readiness
///
/// Checks the database and, if needed, the lock nodes, for a second at most. Without a quorum of
/// lock nodes the instance sells under row locks. So it stays ready, and reports `degraded`. It
/// also reports if a newer version has migrated the database.
#[utoipa::path(get, path = "/readyz", tag = "service", security(()),
    responses(
        (status = 200, description = "The service is ready", body = Ready),
        (status = 503, description = "`not_ready`, with the reason", body = crate::service::problem::ProblemBody,
            content_type = "application/problem+json", headers(("retry-after" = u64, description = "Seconds until the next try")),
            example = json!({"type": "about:blank", "title": "Service Unavailable", "status": 503, "code": "not_ready", "detail": "database: no answer"})),
    ))]
async fn is_ready(State(app): State<App>) -> Result<Json<Ready>, Problem> {
    if app.is_leaving() {
        return Err(Problem::unavailable(
            Code::NOT_READY,
            "the instance is shutting down",
            Duration::from_secs(5),
        ));
    }
    let Condition {
        votes,
        is_schema_newer,
        faults,
        ..
    } = app.readiness.check().await;
    let problem = |Fault { why, effect, .. }: &Fault| match effect {
        Effect::Fatal | Effect::Limited => why.clone(),
        Effect::NoWrites => format!("writes do not work: {why}"),
        Effect::NoLeases => format!("changes take no leases: {why}"),
    };
    let mut problems: Vec<_> = faults.iter().map(problem).collect();
    if faults.iter().any(|fault| fault.effect == Effect::Fatal) {
        let retry_after = faults
            .iter()
            .map(|fault| fault.retry_after)
            .max()
            .unwrap_or_default();
        return Err(Problem::unavailable(
            Code::NOT_READY,
            problems.join("; "),
            retry_after,
        ));
    }
    if is_schema_newer {
        problems.push("a newer version has migrated the database: update this instance".to_owned());
    }
    let status = if problems.is_empty() {
        "ready"
    } else {
        "degraded"
    };
    let (voting, quorum) = votes.unzip();
    Ok(Json(Ready {
        status,
        database: "up",
        voting,
        quorum,
        problems,
    }))
}

/// Metrics for Prometheus
#[utoipa::path(get, path = "/metrics", tag = "service",
    responses((status = 200, description = "Prometheus' text format", body = String, content_type = "text/plain")))]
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
