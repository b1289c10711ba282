//! Containers, through `testcontainers`.

use std::net::{IpAddr, SocketAddr};

use testcontainers::bollard::Docker;
use testcontainers::bollard::models::{
    HostConfig, NetworkConnectRequest, NetworkDisconnectRequest,
};
use testcontainers::core::IntoContainerPort;
use testcontainers::core::client::docker_client_instance;
use testcontainers::runners::AsyncRunner;
use testcontainers::{ContainerAsync, GenericImage, ImageExt};

use super::{Action, Recipe};
use crate::error::FaultError;

/// The engine's default network.
const NETWORK: &str = "bridge";

/// How many lines of a log an error shows, for each of its two streams.
const LOG_LINES: usize = 20;

/// A container. It is removed with its data when this value is dropped.
#[derive(Debug)]
pub(super) struct Container {
    /// `None` only during the drop.
    inner: Option<Box<ContainerAsync<GenericImage>>>,
}

impl Container {
    /// Creates and starts a container whose server is published at `addr`.
    pub(super) async fn start(
        recipe: &Recipe,
        name: &str,
        addr: SocketAddr,
    ) -> Result<Self, FaultError> {
        let (image, tag) = recipe
            .image
            .rsplit_once(':')
            .unwrap_or((&recipe.image, "latest"));
        let mut request = GenericImage::new(image, tag)
            .with_container_name(name)
            .with_network(NETWORK)
            .with_cmd(&recipe.command)
            .with_mapped_port(addr.port(), recipe.port.tcp())
            .with_host_config_modifier(move |config| publish_only_on(addr.ip(), config));
        for variable in recipe.env {
            let (name, value) = variable.split_once('=').unwrap_or((variable, ""));
            request = request.with_env_var(name, value);
        }
        let inner = Some(Box::new(request.start().await.map_err(failed)?));
        Ok(Self { inner })
    }

    pub(super) async fn act(&self, action: Action) -> Result<(), FaultError> {
        let inner = self.inner();
        let container = inner.id().to_owned();
        match action {
            Action::Start => inner.start().await.map_err(failed),
            Action::Pause => inner.pause().await.map_err(failed),
            Action::Resume => inner.unpause().await.map_err(failed),
            // The library's `stop` sends SIGTERM first, so the server would begin a clean shutdown.
            Action::Kill => {
                let killed = client().await?.kill_container(&container, None).await;
                killed.map_err(failed)
            }
            Action::Disconnect => {
                let request = NetworkDisconnectRequest {
                    container,
                    force: None,
                };
                let disconnected = client().await?.disconnect_network(NETWORK, request).await;
                disconnected.map_err(failed)
            }
            Action::Connect => {
                let request = NetworkConnectRequest {
                    container,
                    endpoint_config: None,
                };
                let connected = client().await?.connect_network(NETWORK, request).await;
                connected.map_err(failed)
            }
        }
    }

    /// Whether the server runs or is paused.
    pub(super) async fn is_running(&self) -> Result<bool, FaultError> {
        self.inner().is_running().await.map_err(failed)
    }

    /// The address inside of the container network.
    pub(super) async fn ip(&self) -> Result<IpAddr, FaultError> {
        self.inner().get_bridge_ip_address().await.map_err(failed)
    }

    /// The end of the server's log.
    pub(super) async fn log(&self) -> Result<String, FaultError> {
        let stdout = self.inner().stdout_to_vec().await.map_err(failed)?;
        let stderr = self.inner().stderr_to_vec().await.map_err(failed)?;
        let log = format!("{}\n{}", last_lines(&stdout), last_lines(&stderr));
        Ok(log.trim().to_owned())
    }

    fn inner(&self) -> &ContainerAsync<GenericImage> {
        self.inner.as_ref().expect("only the drop takes it")
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        // The library's drop panics outside of a runtime, and a server may outlive the runtime that
        // started it. So the removal gets a thread and a runtime of its own.
        let Some(inner) = self.inner.take() else {
            return;
        };
        let removal = std::thread::spawn(move || {
            let mut builder = tokio::runtime::Builder::new_current_thread();
            let runtime = builder.enable_all().build()?;
            runtime.block_on(inner.rm()).map_err(failed)
        });
        // If the removal fails, the reaper tries again when the process ends.
        let _ = removal.join();
    }
}

/// The library publishes ports on all addresses of the machine, but these servers have no password.
fn publish_only_on(ip: IpAddr, config: &mut HostConfig) {
    let ports = config.port_bindings.iter_mut().flatten();
    for binding in ports
        .filter_map(|(_, bindings)| bindings.as_mut())
        .flatten()
    {
        binding.host_ip = Some(ip.to_string());
    }
}

/// The library's client of the engine, for actions that its containers do not offer.
async fn client() -> Result<Docker, FaultError> {
    docker_client_instance().await.map_err(failed)
}

fn last_lines(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let lines: Vec<_> = text.lines().collect();
    lines[lines.len().saturating_sub(LOG_LINES)..].join("\n")
}

fn failed(error: impl std::error::Error) -> FaultError {
    FaultError::Container(error.to_string())
}
