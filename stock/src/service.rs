//! The HTTP service.
//!
//! Reading order: `listen` (connections), `layers` (every request), `guard` (access), `input`, `stocks`, `operations`,
//! `changes`, `app` (shared state), `answer` and `problem`, `health`, `control_room`. `docs` makes the OpenAPI
//! description from the handlers.

mod answer;
mod app;
mod changes;
mod control_room;
mod docs;
mod guard;
mod health;
mod input;
mod layers;
mod listen;
mod operations;
mod page;
mod problem;
mod starting;
mod stocks;

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use axum::extract::{DefaultBodyLimit, MatchedPath};
use axum::middleware::{from_fn, from_fn_with_state};
use axum::{Router, middleware};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tower_http::catch_panic::CatchPanicLayer;
use utoipa_axum::router::OpenApiRouter;

use self::app::{App, Shared};
pub use self::control_room::Requests;

use self::control_room::ControlRoom;
use self::listen::Connections;
pub(crate) use self::starting::Starting;
use crate::instance::{Instance, Mode};
use crate::settings::Settings;

/// A bound address. The service does not answer there yet.
pub struct BoundListener {
    listener: TcpListener,
    address: SocketAddr,
    tls: Option<TlsAcceptor>,
    settings: Settings,
}

impl fmt::Debug for BoundListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BoundListener")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl BoundListener {
    /// Binds the address first, so that an occupied port is noticed before anything else is opened.
    ///
    /// # Errors
    ///
    /// [`SettingsError`](crate::settings::SettingsError) if other machines could connect and there is no token. Also
    /// for an address or certificates that cannot be used.
    pub async fn take(settings: &Settings) -> anyhow::Result<Self> {
        settings.check_exposure()?;
        let tls = settings.tls()?.as_ref().map(listen::acceptor).transpose()?;
        let refused = || {
            format!(
                "cannot listen on {} (--bind or STOCK_BIND sets the address)",
                settings.bind
            )
        };
        let listener = TcpListener::bind(settings.bind)
            .await
            .with_context(refused)?;
        let address = listener
            .local_addr()
            .context("cannot read the listening address")?;
        Ok(Self {
            listener,
            address,
            tls,
            settings: settings.clone(),
        })
    }

    /// Starts to answer requests.
    pub fn open(self, instance: Arc<Instance>, mode: Mode) -> Service {
        let closing = CancellationToken::new();
        let room = ControlRoom::open(instance.clone(), mode == Mode::Demo, closing.clone());
        let app = Arc::new(Shared::new(
            instance,
            self.settings.clone(),
            room,
            closing.clone(),
        ));
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}", self.address);
        let (clients, grace) = (self.settings.clients, self.settings.shutdown_timeout);
        let connections = Connections::new(self.tls, router(app.clone()), &self.settings);
        let serving = tokio::spawn(connections.accept(self.listener, clients, closing, grace));
        Service {
            url,
            address: self.address,
            app,
            serving,
        }
    }
}

/// A running service. It continues if this value is dropped.
#[derive(Debug)]
pub struct Service {
    url: String,
    address: SocketAddr,
    app: App,
    serving: JoinHandle<bool>,
}

impl Service {
    /// The URL of the service, for example `http://127.0.0.1:8080`.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Reports requests that do not come over HTTP, so that the control room shows them too.
    pub fn requests(&self) -> &Arc<Requests> {
        &self.app.room.requests
    }

    /// Shows the state of the demo in the control room. Returns when visitors can see it.
    pub async fn show(&self, demo: serde_json::Value) {
        self.app.room.demo.send_replace(demo.clone());
        let _ = self
            .app
            .room
            .seen
            .clone()
            .wait_for(|snapshot| snapshot.demo == demo)
            .await;
    }

    /// Name and state of each lock node, as the control room shows them.
    pub fn nodes(&self) -> Vec<(String, &'static str)> {
        self.app
            .room
            .seen
            .borrow()
            .nodes
            .iter()
            .map(|node| (node.name.clone(), node.state))
            .collect()
    }

    /// The address at which it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers `/readyz` with 503 from now on, and returns after `STOCK_DRAIN`. The service handles all requests until
    /// then, so that load balancers have time to notice.
    pub async fn drain(&self) {
        self.app.leave();
        tokio::time::sleep(self.app.settings.drain).await;
    }

    /// Accepts no more connections, and finishes requests in flight, for `STOCK_SHUTDOWN_TIMEOUT` at most. True if no
    /// client was cut off. The instance stays open.
    pub async fn close(self) -> bool {
        self.app.closing.cancel();
        let until = Instant::now() + self.app.settings.shutdown_timeout;
        let answered = self.serving.await.unwrap_or(false);
        // Changes continue after their clients have disconnected.
        let left = until
            .saturating_duration_since(Instant::now())
            .max(LAST_MOMENT);
        self.app.tasks.close();
        let finished = tokio::time::timeout(left, self.app.tasks.wait())
            .await
            .is_ok();
        if !(answered && finished) {
            tracing::warn!(
                answered,
                finished,
                "the shutdown did not wait for all requests"
            );
        }
        answered && finished
    }
}

fn router(app: App) -> Router {
    let described =
        OpenApiRouter::with_openapi(docs::description(app.settings.api_token.is_some()))
            .merge(stocks::router())
            .merge(operations::router())
            .merge(control_room::router(app.room.is_open))
            .merge(health::router());
    let (router, mut description) = described.split_for_parts();
    problem::describe(&mut description);
    let paths = Arc::new(description.paths.clone());
    let refuse = async move |route: MatchedPath| {
        problem::method_not_allowed(paths.get_path_item(route.as_str()))
    };
    let router = router
        .merge(docs::pages(&description))
        .merge(page::router())
        .fallback(problem::nothing_here)
        .method_not_allowed_fallback(refuse)
        .layer(DefaultBodyLimit::max(app.settings.body_limit))
        .layer(from_fn_with_state(app.clone(), guard::admit))
        .layer(middleware::map_response(problem::to_problem))
        .layer(CatchPanicLayer::custom(layers::panicked));
    let origins = &app.settings.origins;
    let router = if origins.is_empty() {
        router
    } else {
        router.layer(guard::cross_origin(origins))
    };
    router
        .layer(from_fn(layers::add_headers))
        .layer(from_fn(layers::observe))
        .layer(from_fn_with_state(app.clone(), layers::finish))
        .with_state(app)
}

/// The least time for unfinished changes, after the time for connections is over.
const LAST_MOMENT: Duration = Duration::from_secs(1);
