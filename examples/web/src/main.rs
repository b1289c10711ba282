//! A web service that pays each order once, even if a client retries or disconnects, or a copy of
//! the service crashes or is paused.
//!
//! Set `REDLOCK_NODES`, and start `cargo run -p web -- 127.0.0.1:8080`. Then send `POST
//! /orders/42/pay` twice at once. The body stands for the card, and `declined` is one that fails.
//! Copies that you start in the same folder share the files `orders.db` and `provider.db`.

mod orders;
mod provider;

use std::time::Duration;

use anyhow::Context as _;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use metrics_exporter_prometheus::PrometheusBuilder;
use redlock::{LockError, LockState, Redlock};
use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode, SqlitePool};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, timeout};
use tokio_util::task::TaskTracker;

use crate::orders::Orders;
use crate::provider::{Charge, Provider};

const SECOND: Duration = Duration::from_secs(1);

type Reply = Result<(StatusCode, String), ApiError>;

#[derive(Clone)]
struct Shop {
    redlock: Redlock,
    orders: Orders,
    provider: Provider,
    /// The payments under way, for which a shutdown waits.
    payments: TaskTracker,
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
        provider: Provider::open().await?,
        payments: TaskTracker::new(),
    };
    let app = Router::new()
        .route("/orders/{id}/pay", post(pay))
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
    shop.payments.close();
    shop.payments.wait().await;
    leader.abort();
    let _ = leader.await;
    redlock.close(2 * SECOND).await;
    Ok(())
}

async fn pay(State(shop): State<Shop>, Path(id): Path<i64>, card: String) -> Reply {
    // axum drops a handler whose client disconnects, but a task runs to its end.
    let payment = shop.payments.spawn(pay_once(shop.clone(), id, card));
    Ok(match payment.await?? {
        Charge::Paid => (StatusCode::OK, format!("order {id} is paid")),
        Charge::Declined => (StatusCode::PAYMENT_REQUIRED, "the card was declined".into()),
    })
}

async fn pay_once(shop: Shop, id: i64, card: String) -> anyhow::Result<Charge> {
    let guard = shop.redlock.try_lock(format!("order:{id}")).await?;
    let mut order = shop.orders.claim_and_read(id, guard.fence()).await?;
    if order.state != "unpaid" {
        return Ok(Charge::Paid);
    }
    // The provider replays a decline, so use a new key after one. All other retries keep their key.
    let idempotency_key = match order.declines {
        0 => format!("order-{id}"),
        declines => format!("order-{id}-{declines}"),
    };
    let charge = timeout(60 * SECOND, shop.provider.charge(&card, &idempotency_key)).await??;
    match charge {
        Charge::Paid => order.state = "paid".into(),
        Charge::Declined => order.declines += 1,
    }
    shop.orders.write(id, guard.fence(), &order).await?;
    Ok(charge)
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

async fn open_database(file: &str) -> sqlx::Result<SqlitePool> {
    let options = SqliteConnectOptions::new()
        .filename(file)
        .create_if_missing(true)
        .journal_mode(SqliteJournalMode::Wal)
        .busy_timeout(60 * SECOND);
    SqlitePool::connect_with(options).await
}

/// An error that the client should retry. That cannot pay twice while the provider remembers the
/// key.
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
