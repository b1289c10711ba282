//! A web service that pays each order under a lock.
//!
//! Set `REDLOCK_NODES`, and start `cargo run -p web -- 127.0.0.1:8080`. Then send `POST
//! /orders/42/pay` twice at once.

use std::time::Duration;

use anyhow::Context as _;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use metrics_exporter_prometheus::PrometheusBuilder;
use redlock::{LockError, LockState, Redlock, RunError};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt::init();
    let metrics = PrometheusBuilder::new().install_recorder()?;
    let nodes = std::env::var("REDLOCK_NODES").context("REDLOCK_NODES is not set")?;
    let redlock = Redlock::builder().nodes([nodes]).build()?;
    let app = Router::new()
        .route("/orders/{id}/pay", post(pay))
        .route("/orders/{id}/lock", get(state))
        .route("/ready", get(ready))
        .route("/metrics", get(async move || metrics.render()))
        .with_state(redlock.clone());
    let leader = tokio::spawn(lead(redlock.clone()));

    let mut terminate = signal(SignalKind::terminate())?;
    let address = std::env::args().nth(1).context("expected an address")?;
    let listener = tokio::net::TcpListener::bind(address).await?;
    axum::serve(listener, app)
        .with_graceful_shutdown(async move { terminate.recv().await.unwrap_or_default() })
        .await?;
    // `close` does not release guards. The handlers have returned, so only the leader task can
    // still hold one.
    leader.abort();
    let _ = leader.await;
    redlock.close(2 * SECOND).await;
    Ok(())
}

async fn pay(State(redlock): State<Redlock>, Path(id): Path<u64>) -> Result<String, ApiError> {
    let guard = redlock.try_lock(format!("order:{id}")).await?;
    sleep(SECOND / 2).await; // in place of the payment, which would check `guard.fence()`
    guard.release().await?;
    Ok(format!("order {id} is paid"))
}

async fn state(State(redlock): State<Redlock>, Path(id): Path<u64>) -> (StatusCode, String) {
    match redlock.inspect(format!("order:{id}")).await.state() {
        LockState::Unknown { .. } => (StatusCode::SERVICE_UNAVAILABLE, "unknown".to_owned()),
        known => (StatusCode::OK, known.to_string()),
    }
}

async fn ready(State(redlock): State<Redlock>) -> StatusCode {
    if redlock.ready(SECOND / 2).await {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    }
}

/// Stands in for background work that only one instance may do at a time.
async fn lead(redlock: Redlock) {
    loop {
        if let Ok(guard) = redlock.lock("leader").await {
            guard.lost().await;
        }
        sleep(SECOND).await;
    }
}

/// `LockError` and `ReleaseError` both convert into `RunError`.
struct ApiError(RunError);

impl<E: Into<RunError>> From<E> for ApiError {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        if self.0.is_contended() {
            return StatusCode::CONFLICT.into_response();
        }
        eprintln!("{}", self.0); // the error names your servers, so keep it from the client
        let status = match self.0 {
            RunError::Lock(LockError::Unavailable { .. } | LockError::TimedOut { .. }) => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            _ => StatusCode::INTERNAL_SERVER_ERROR, // after a lost lease, a retry could pay twice
        };
        status.into_response()
    }
}
