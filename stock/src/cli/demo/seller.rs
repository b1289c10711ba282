//! An instance of the demo that can be killed: it has its own runtime, database connections, lock
//! manager and port.

use std::sync::Arc;

use anyhow::Context as _;
use redlock::{SimLink, SimNetwork};
use tokio::runtime::{Builder, Handle, Runtime};

use crate::domain::request::RequestId;
use crate::forwarding::Forwarding;
use crate::instance::{Config, Instance, LockSource, Mode};
use crate::inventory::Inventory;
use crate::service::{BoundListener, Service};
use crate::settings::{ServiceSettings, Settings, Tokens};

/// A running instance. Dropping this value kills the instance: its requests get no response, and
/// its open transaction is rolled back.
#[derive(Debug)]
pub(super) struct Seller {
    /// NOTE: this must be the first field, so that it is dropped first.
    process: SimulatedProcess,
    service: Service,
}

/// The runtime and connections that stand in for an instance's process. Dropping them simulates a
/// crash.
#[derive(Debug)]
struct SimulatedProcess {
    handle: Handle,
    /// The runtime, which is `None` only during `drop`.
    runtime: Option<Runtime>,
    /// Its connections to the simulated lock nodes.
    links: Vec<SimLink>,
}

impl Seller {
    /// Starts an instance that uses the same database and lock nodes as `control_room`.
    pub(super) async fn start(
        settings: &Settings,
        control_room: Arc<Instance>,
    ) -> anyhow::Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        let mut process = SimulatedProcess {
            handle: runtime.handle().clone(),
            runtime: Some(runtime),
            links: Vec::new(),
        };
        let opening = process
            .handle
            .spawn(open_service(settings.clone(), control_room));
        let (service, links) = opening.await.context("failed to start an instance")??;
        process.links = links;
        Ok(Self { process, service })
    }

    pub(super) fn runtime(&self) -> &Handle {
        &self.process.handle
    }

    pub(super) fn inventory(&self) -> &Inventory {
        self.service.inventory()
    }

    pub(super) fn is_writer(&self) -> bool {
        self.service.forwarding().is_some_and(Forwarding::is_writer)
    }

    /// Whether it forwards its orders to another instance.
    pub(super) fn is_forwarding(&self) -> bool {
        let forwarding = self.service.forwarding();
        forwarding.is_some_and(|forwarding| forwarding.other_writer_address().is_some())
    }

    /// Shuts the instance down gracefully.
    pub(super) async fn close(self) {
        let inventory = self.inventory().clone();
        let closing = async move {
            self.service.close().await;
            inventory.close().await;
        };
        // Ignore a panic during this shutdown, because the demo has already computed its result.
        let _ = self.process.handle.spawn(closing).await;
    }
}

async fn open_service(
    settings: Settings,
    control_room: Arc<Instance>,
) -> anyhow::Result<(Service, Vec<SimLink>)> {
    // Protect the API with a random token that is never shown, so that no client can use this port.
    // Only the demo's other instances connect to it, and they need no token.
    let settings = Settings {
        bind: ([127, 0, 0, 1], 0).into(),
        api_token: Some(RequestId::generate().to_string().into()),
        hosts: Vec::new(),
        tls_cert: None,
        tls_key: None,
        ..settings
    };
    let service_settings = ServiceSettings::new(settings.clone(), Tokens::default());
    let listener = BoundListener::bind(service_settings, Mode::Demo)?;
    let (redlock, links) = control_room
        .locks()
        .manager_for_another_demo_instance(control_room.config())?;
    let config = Config {
        locks: LockSource::Caller(redlock),
        migrates: false,
        has_background_jobs: false,
        ..control_room.config().clone()
    };
    let instance = Arc::new(Instance::open_with_config(&config).await?);
    Ok((listener.open(instance, Mode::Demo), links))
}

impl Drop for SimulatedProcess {
    fn drop(&mut self) {
        // Drop all traffic to the lock nodes before stopping the tasks. This simulates a killed
        // process, which cannot release its locks.
        for link in &self.links {
            link.set(SimNetwork::new().loss(1.0));
        }
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
