//! A web service that stores one invoice for each order, even if a client retries or disconnects,
//! or a copy of the service crashes or is paused.
//!
//! Set `REDLOCK_NODES`, and start `cargo run -p web -- 127.0.0.1:8080`. Then send `POST
//! /orders/42/invoice` twice at once. Copies that you start in the same folder share the file
//! `invoices.db`.

mod orders;

use std::time::Duration;

use anyhow::Context as _;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use metrics_exporter_prometheus::PrometheusBuilder;
use redlock::{LockError, LockState, Redlock};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, timeout};
use tokio_util::task::TaskTracker;

use crate::orders::Orders;

const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone)]
struct Shop {
    redlock: Redlock,
    orders: Orders,
    /// The work under way, for which a shutdown waits.
    tasks: TaskTracker,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt::init();
    let metrics = PrometheusBuilder::new().install_recorder()?;
    let nodes = std::env::var("REDLOCK_NODES").context("REDLOCK_NODES is not set")?;
    let redlock = Redlock::builder().nodes([nodes]).build()?;
    let shop = Shop {
        redlock: redlock.clone(),
        orders: Orders::open().await?,
        tasks: TaskTracker::new(),
    };
    let app = Router::new()
        .route("/orders/{id}/invoice", post(invoice))
        .route("/orders/{id}/lock", get(state))
        .route("/ready", get(ready))
        .route("/metrics", get(async move || metrics.render()))
        .with_state(shop.clone());
    let leader = tokio::spawn(lead(redlock.clone()));

    let mut terminate = signal(SignalKind::terminate())?;
    let address = std::env::args().nth(1).context("expected an address")?;
    let listener = tokio::net::TcpListener::bind(address).await?;
    axum::serve(listener, app)
        .with_graceful_shutdown(async move { terminate.recv().await.unwrap_or_default() })
        .await?;
    // `close` does not release guards, so first end the tasks that hold one.
    shop.tasks.close();
    shop.tasks.wait().await;
    leader.abort();
    let _ = leader.await;
    redlock.close(2 * SECOND).await;
    Ok(())
}

async fn invoice(State(shop): State<Shop>, Path(id): Path<i64>) -> Result<String, ApiError> {
    // axum drops a handler whose client disconnects, but a task runs to its end.
    let task = shop.tasks.spawn(stored_or_new_invoice(shop.clone(), id));
    Ok(task.await??)
}

async fn stored_or_new_invoice(shop: Shop, id: i64) -> anyhow::Result<String> {
    let guard = shop.redlock.try_lock(format!("order:{id}")).await?;
    if let Some(stored) = shop.orders.claim_and_read(id, guard.fence()).await? {
        return Ok(stored);
    }
    let invoice = timeout(60 * SECOND, render_invoice(id)).await?;
    shop.orders.write(id, guard.fence(), &invoice).await?;
    Ok(invoice)
}

/// Stands in for slow work that is harmless to repeat. The file `letterhead.txt` is optional.
async fn render_invoice(id: i64) -> String {
    let letterhead = tokio::fs::read_to_string("letterhead.txt").await;
    let letterhead = letterhead.unwrap_or_default();
    sleep(SECOND / 2).await;
    let process = std::process::id();
    format!("{letterhead}Invoice for order {id}, rendered by process {process}\n")
}

async fn state(State(shop): State<Shop>, Path(id): Path<i64>) -> (StatusCode, String) {
    match shop.redlock.inspect(format!("order:{id}")).await.state() {
        LockState::Unknown { .. } => (StatusCode::SERVICE_UNAVAILABLE, "unknown".to_owned()),
        known => (StatusCode::OK, known.to_string()),
    }
}

async fn ready(State(shop): State<Shop>) -> StatusCode {
    if shop.redlock.ready(SECOND / 2).await {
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

/// An error that the client should retry.
struct ApiError(anyhow::Error);

impl<E: Into<anyhow::Error>> From<E> for ApiError {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        if self.0.downcast_ref().is_some_and(LockError::is_contended) {
            return StatusCode::CONFLICT.into_response();
        }
        eprintln!("{:#}", self.0); // the error names your servers, so keep it from the client
        StatusCode::SERVICE_UNAVAILABLE.into_response()
    }
}
