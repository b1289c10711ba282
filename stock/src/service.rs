//! The HTTP service.
//!
//! Reading order: `server` (connections, layers, tokens), `api` and `internal` (handlers), `app`
//! (their shared state), `problem` (errors), `memory` (bodies), `control_room`,
//! `pages`.

mod api;
mod app;
mod control_room;
mod internal;
mod memory;
mod pages;
mod problem;
mod record;
mod server;

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use axum::Router;
use axum::middleware::from_fn_with_state;
use tokio::sync::broadcast;
use tokio::task::JoinHandle;

use self::app::{App, AppState};
pub(crate) use self::control_room::InstanceCommand;
pub(crate) use self::control_room::Requests;

use self::control_room::ControlRoom;
use self::server::layers::{self, MiddlewareState};
use self::server::listener::{self, Listener};
use self::server::tls;
use crate::forwarding::Forwarding;
use crate::forwarding::advertise::ListenerInfo;
use crate::instance::{Instance, Mode};
use crate::inventory::Inventory;
use crate::metrics;
use crate::pinned_tls;
use crate::settings::{Advertise, ServiceSettings, SettingsError, Token};

/// A bound address on which the service is not yet serving requests.
pub struct BoundListener {
    listener: Listener,
    address: SocketAddr,
    url: String,
    settings: ServiceSettings,
    tokens: Vec<Token>,
    /// `None` if forwarding is off.
    advertised: Option<ListenerInfo>,
}

impl fmt::Debug for BoundListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BoundListener")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl BoundListener {
    /// Binds the address. Call this first, so that a port conflict is detected before anything else
    /// is opened. It also raises the process's open file limit if that is too low for
    /// `STOCK_CLIENTS`. Needs a Tokio runtime.
    ///
    /// # Errors
    ///
    /// Returns a [`SettingsError`] if other machines could connect
    /// and no token is set. Also fails if the address or the certificates cannot be used.
    pub fn bind(mut settings: ServiceSettings, mode: Mode) -> anyhow::Result<Self> {
        // The demo ignores STOCK_BIND, so its errors must not name that variable.
        let bind_setting = if mode == Mode::Demo {
            "--bind"
        } else {
            "--bind or STOCK_BIND"
        };
        settings
            .check_token_requirements()
            .map_err(|error| match error {
                SettingsError::Invalid {
                    variable: "STOCK_BIND",
                    value,
                    reason,
                } if mode == Mode::Demo => SettingsError::new(bind_setting, value, reason),
                error => error,
            })?;
        let tokens = settings.accepted_tokens()?;
        let tls = settings
            .base
            .tls()?
            .as_ref()
            .map(tls::load_acceptor)
            .transpose()?;
        let wanted = settings.base.bind;
        let context = || format!("cannot listen on {wanted} ({bind_setting} sets the address)");
        let socket = listener::bind(wanted).with_context(context)?;
        let address = socket
            .local_addr()
            .context("cannot read the listening address")?;
        let scheme = if tls.is_some() { "https" } else { "http" };
        settings.base.clients = listener::fit_clients_to_file_limit(&settings.base);
        Ok(Self {
            advertised: listener_info_if_forwarding(&settings, address)?,
            listener: Listener::new(socket, tls, &settings.base),
            address,
            url: format!("{scheme}://{address}"),
            settings,
            tokens,
        })
    }

    /// Serves probes until the future is dropped. Other requests wait for [`open`](Self::open).
    pub(crate) async fn serve_probes(&mut self) -> ! {
        self.listener.accept_forever().await
    }

    /// Rejects the waiting requests and closes the listener, after the instance has failed to
    /// start.
    pub(crate) async fn reject_waiting_and_close(self) {
        self.listener.routes.reject_waiting_requests();
        self.listener
            .close_gracefully(MIN_SHUTDOWN_GRACE_PERIOD)
            .await;
    }

    /// Starts to serve requests.
    pub fn open(self, instance: Arc<Instance>, mode: Mode) -> Service {
        metrics::init_service_gauges();
        let closing = self.listener.closing.clone();
        let grace = self.settings.base.shutdown_timeout;
        let forwarding = self
            .advertised
            .and_then(|advertised| Forwarding::start(&instance, advertised))
            .map(Arc::new);
        let room = ControlRoom::open(instance.clone(), forwarding.clone(), mode, closing.clone());
        let store = instance.store().clone();
        let app = Arc::new(AppState::new(
            instance,
            forwarding,
            self.settings,
            room,
            closing,
        ));
        tokio::spawn(app.closing.clone().run_until_cancelled_owned(async move {
            tokio::join!(metrics::run_upkeep(), store.monitor_health())
        }));
        let router = router(app.clone(), mode, self.tokens);
        self.listener.routes.finish_startup_with(router);
        Service {
            url: self.url,
            #[cfg(feature = "internals")]
            address: self.address,
            app,
            serving: tokio::spawn(self.listener.accept_until_closing(grace)),
        }
    }
}

/// A running service. It keeps running if this value is dropped.
#[derive(Debug)]
pub struct Service {
    url: String,
    #[cfg(feature = "internals")]
    address: SocketAddr,
    app: App,
    serving: JoinHandle<bool>,
}

impl Service {
    /// The URL of the service, for example `http://127.0.0.1:8080`.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns a handle for reporting requests that bypass HTTP, so that the control room shows
    /// them too.
    pub fn requests(&self) -> &Arc<Requests> {
        &self.app.room.requests
    }

    /// The inventory that the handlers use.
    pub(crate) fn inventory(&self) -> &Inventory {
        &self.app.inventory
    }

    /// `None` if this instance neither sends nor accepts forwarded requests.
    pub(crate) fn forwarding(&self) -> Option<&Forwarding> {
        self.app.forwarding.as_deref()
    }

    /// Subscribes to the commands with which the demo's visitors kill and restart instances.
    pub(crate) fn subscribe_to_demo_commands(&self) -> broadcast::Receiver<InstanceCommand> {
        self.app.room.instance_commands.subscribe()
    }

    /// Shows the state of the demo in the control room. Returns when visitors can see it.
    pub async fn show(&self, demo: serde_json::Value) {
        self.app.room.demo.send_replace(demo.clone());
        let _ = self
            .app
            .room
            .snapshots
            .clone()
            .wait_for(|snapshot| snapshot.demo == demo)
            .await;
    }

    /// Returns the name and state of each lock node, as the control room shows them.
    pub fn nodes(&self) -> Vec<(String, &'static str)> {
        self.app
            .room
            .snapshots
            .borrow()
            .nodes
            .iter()
            .map(|node| (node.name.clone(), node.state))
            .collect()
    }

    /// The address that the service listens on.
    #[cfg(feature = "internals")]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Makes `/readyz` return 503, and then waits for `STOCK_DRAIN`. The service keeps handling
    /// requests in the meantime, so that load balancers have time to notice.
    pub async fn drain(&self) {
        self.app.start_draining();
        tokio::time::sleep(self.app.settings.base.drain).await;
    }

    /// Stops accepting connections, and waits up to `STOCK_SHUTDOWN_TIMEOUT` for requests in flight
    /// to finish. Returns true if no client was cut off. The instance stays open.
    pub async fn close(self) -> bool {
        self.app.start_draining();
        self.app.closing.cancel();
        let until = Instant::now() + self.app.settings.base.shutdown_timeout;
        let responded = self.serving.await.unwrap_or(false);
        // Wait for the running changes too, because they continue after their clients have
        // disconnected.
        let left = until
            .saturating_duration_since(Instant::now())
            .max(MIN_SHUTDOWN_GRACE_PERIOD);
        self.app.tasks.close();
        let finished = tokio::time::timeout(left, self.app.tasks.wait())
            .await
            .is_ok();
        if !(responded && finished) {
            tracing::warn!(
                answered = responded,
                finished,
                "the shutdown timed out before all requests had finished"
            );
        }
        responded && finished
    }
}

/// Builds the details that other instances need in order to reach this one. Returns `None` if
/// forwarding is off.
fn listener_info_if_forwarding(
    settings: &ServiceSettings,
    bound: SocketAddr,
) -> anyhow::Result<Option<ListenerInfo>> {
    let address = match &settings.advertise {
        Some(Advertise::Off) => return Ok(None),
        Some(Advertise::At(address)) => Some(address.clone()),
        None => None,
    };
    let files = settings.base.tls()?;
    Ok(Some(ListenerInfo {
        address,
        bound,
        certificate: files
            .as_ref()
            .map(pinned_tls::read_certificate_fingerprint)
            .transpose()?,
    }))
}

/// Builds the complete router: all routes, wrapped in the middleware.
fn router(app: App, mode: Mode, tokens: Vec<Token>) -> Router {
    let routes = api::router(mode, !tokens.is_empty()).merge(internal::router());
    let state = Arc::new(MiddlewareState::new(app.clone(), tokens));
    routes
        .layer(from_fn_with_state(state, layers::serve_after_startup))
        .with_state(app)
}

/// The minimum time that running changes get to finish at shutdown, even if the connections have
/// used up the whole timeout. Also how long to spend sending rejections after a failed start.
const MIN_SHUTDOWN_GRACE_PERIOD: Duration = Duration::from_secs(1);
