//! The HTTP service.
//!
//! Reading order: `listen` (connections), `layers` (every request), `guard` and `scope` (access), `input`, `creation`,
//! `stocks`, `operations`, `changes`, `app` (shared state), `answer` and `problem`, `health`, `room`. `docs`
//! makes the OpenAPI description from the handlers.

mod answer;
mod app;
mod changes;
mod code;
mod control_room;
mod creation;
mod docs;
mod guard;
mod health;
mod input;
mod layers;
mod lines;
mod listen;
mod memory;
mod numbers;
mod operation_name;
mod operations;
mod orders;
mod page;
mod problem;
mod readiness;
mod room;
mod scope;
mod starting;
mod stocks;

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use axum::Router;
use axum::extract::MatchedPath;
use axum::middleware::from_fn_with_state;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use utoipa::openapi::OpenApi;
use utoipa_axum::router::OpenApiRouter;

use self::app::{App, Shared};
pub use self::control_room::Requests;

use self::control_room::ControlRoom;
use self::layers::Front;
use self::listen::Connections;
pub(crate) use self::starting::Starting;
use crate::instance::{Instance, Mode};
use crate::settings::{Settings, Token, Tokens};

/// A bound address. The service does not answer there yet.
pub struct BoundListener {
    listener: TcpListener,
    address: SocketAddr,
    tls: Option<TlsAcceptor>,
    settings: Settings,
    tokens: Vec<Token>,
}

impl fmt::Debug for BoundListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BoundListener")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl BoundListener {
    /// Binds the address first, so that an occupied port is noticed before anything else is opened. Raises the limit
    /// of open files of this process, if it is too low for `STOCK_CLIENTS`.
    ///
    /// # Errors
    ///
    /// [`SettingsError`](crate::settings::SettingsError) if other machines could connect and there is no token. Also
    /// for an address or certificates that cannot be used.
    pub async fn take(settings: &Settings) -> anyhow::Result<Self> {
        Self::with_tokens(settings, &Tokens::default()).await
    }

    /// The same for a service that also accepts tokens with a scope.
    ///
    /// # Errors
    ///
    /// Those of [`take`](Self::take), and a list of tokens that cannot be used.
    pub async fn with_tokens(settings: &Settings, tokens: &Tokens) -> anyhow::Result<Self> {
        tokens.check_exposure(settings)?;
        let tokens = tokens.accepted(settings)?;
        let tls = settings.tls()?.as_ref().map(listen::acceptor).transpose()?;
        let refused = || {
            format!(
                "cannot listen on {} (--bind or STOCK_BIND sets the address)",
                settings.bind
            )
        };
        let listener = listen::bind(settings.bind).with_context(refused)?;
        let address = listener
            .local_addr()
            .context("cannot read the listening address")?;
        Ok(Self {
            listener,
            address,
            tls,
            settings: Settings {
                clients: listen::clients_that_fit(settings),
                ..settings.clone()
            },
            tokens,
        })
    }

    /// Starts to answer requests.
    pub fn open(self, instance: Arc<Instance>, mode: Mode) -> Service {
        let closing = CancellationToken::new();
        let room = ControlRoom::open(instance.clone(), mode == Mode::Demo, closing.clone());
        tokio::spawn(changes::keep_head(
            instance.store().clone(),
            closing.clone(),
        ));
        let app = Arc::new(Shared::new(
            instance,
            self.settings.clone(),
            room,
            closing.clone(),
        ));
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}", self.address);
        let (clients, grace) = (self.settings.clients, self.settings.shutdown_timeout);
        let router = router(app.clone(), self.tokens);
        let connections = Connections::new(self.tls, router.clone(), &self.settings);
        let serving = tokio::spawn(connections.accept(self.listener, clients, closing, grace));
        Service {
            url,
            address: self.address,
            app,
            router,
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
    router: Router,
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
        self.app.leave();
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

/// The routes that OpenAPI describes.
fn described(description: OpenApi, is_demo: bool) -> OpenApiRouter<App> {
    OpenApiRouter::with_openapi(description)
        .merge(stocks::router())
        .merge(operations::router())
        .merge(orders::router())
        .merge(room::router(is_demo))
        .merge(health::router())
}

/// All routes, and the answers to other requests.
fn routes(description: OpenApi, is_demo: bool) -> Router<App> {
    let (router, mut description) = described(description, is_demo).split_for_parts();
    docs::problems::describe(&mut description);
    let paths = Arc::new(description.paths.clone());
    let refuse = async move |route: MatchedPath| {
        problem::method_not_allowed(paths.get_path_item(route.as_str()))
    };
    router
        .merge(docs::pages(&description))
        .merge(page::router())
        .fallback(problem::nothing_here)
        .method_not_allowed_fallback(refuse)
}

/// The routes inside their layer.
fn router(app: App, tokens: Vec<Token>) -> Router {
    let description = docs::description(!tokens.is_empty());
    let front = Arc::new(Front::new(app.clone(), tokens));
    routes(description, app.room.is_open)
        .layer(from_fn_with_state(front, layers::serve))
        .with_state(app)
}

/// The least time for unfinished changes, after the time for connections is over.
const LAST_MOMENT: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    /// The test of the scopes takes its routes from the description.
    #[test]
    fn each_route_that_needs_a_token_is_described() {
        // axum lists its routes only in `Debug`.
        let router = format!("{:?}", routes(docs::description(true), true));
        let paths: Vec<_> = router.split('"').filter(|it| it.starts_with('/')).collect();
        assert!(paths.contains(&"/metrics") && paths.contains(&"/docs"));
        let described = described(docs::description(true), true).into_openapi();
        for path in paths {
            let is_described = described.paths.paths.contains_key(path);
            let is_fallback = path.contains("__private__axum_fallback");
            assert!(
                is_described || is_fallback || guard::is_open(path),
                "{path}"
            );
        }
    }
}
