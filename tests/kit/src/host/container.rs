//! A server in a container, on a published port that stays the same after restarts.

cfg_select! {
    feature = "containers" => {
        mod engine;
        use engine::Container;
    }
    _ => {
        mod no_engine;
        use no_engine::Container;
    }
}

use std::net::SocketAddr;
use std::process::Stdio;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use tokio::sync::{MappedMutexGuard, Mutex, MutexGuard};

use crate::error::{FaultError, StartError};
use crate::port::Port;
use crate::reaper::Reaper;

/// Time limit for pulling an image.
const PULLED_WITHIN: Duration = Duration::from_mins(2);

/// The image and the settings of a container.
#[derive(Debug)]
#[cfg_attr(
    not(feature = "containers"),
    expect(dead_code, reason = "only the engine reads the settings")
)]
pub(crate) struct Recipe {
    /// The name of the image, with its tag.
    pub(crate) image: String,
    /// The port inside of the container.
    pub(crate) port: u16,
    /// Environment variables, as `NAME=value`.
    pub(crate) env: &'static [&'static str],
    pub(crate) command: Vec<String>,
}

/// A container, its published port, and its settings for another start.
#[derive(Debug)]
pub(crate) struct ContainerHost {
    /// `None` from the removal of its data until the next start. NOTE: this must come before
    /// `port`, so that the port stays reserved until the container is removed.
    container: Mutex<Option<Container>>,
    recipe: Recipe,
    name: String,
    port: Port,
}

/// What the engine can do to a container.
#[derive(Debug, Clone, Copy)]
enum Action {
    Start,
    Kill,
    Pause,
    Resume,
    Disconnect,
    Connect,
}

impl ContainerHost {
    /// Creates and starts a container. Its server may not answer yet.
    pub(crate) async fn start(recipe: Recipe) -> Result<Self, StartError> {
        let port = Port::draw()?;
        // While the port is ours, the name is unique on this machine. Afterwards the process id
        // keeps it unique.
        let name = format!("testkit-{}-{}", std::process::id(), port.number());
        // The reaper gets the name first, because the process may die while the container is
        // created. The name stays on its list, because a cancelled creation can succeed later.
        Reaper::get()?.watch_container(&name)?;
        let host = Self {
            container: Mutex::new(None),
            recipe,
            name,
            port,
        };
        host.launch().await.map_err(|error| StartError::Container {
            image: host.image(),
            reason: error.to_string(),
        })?;
        Ok(host)
    }

    /// The address for clients.
    pub(crate) fn addr(&self) -> SocketAddr {
        self.port.addr()
    }

    /// The address inside of the container network. The published port goes through a proxy.
    pub(crate) async fn direct_addr(&self) -> Result<SocketAddr, FaultError> {
        let ip = self.container().await?.ip().await?;
        Ok(SocketAddr::new(ip, self.recipe.port))
    }

    /// The name, for the command `docker`.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The image, for messages.
    pub(crate) fn image(&self) -> String {
        self.recipe.image.clone()
    }

    /// Whether the server has ended. False if the engine does not answer.
    pub(crate) async fn has_ended(&self) -> bool {
        let Ok(container) = self.container().await else {
            return true;
        };
        matches!(container.is_running().await, Ok(false))
    }

    /// The end of the server's log.
    pub(crate) async fn log(&self) -> String {
        let log = async { self.container().await?.log().await };
        log.await.unwrap_or_else(|error| error.to_string())
    }

    /// Starts a killed container again, or a new one if there is none.
    pub(crate) async fn launch(&self) -> Result<(), FaultError> {
        let mut container = self.container.lock().await;
        if let Some(killed) = &*container {
            return killed.act(Action::Start).await;
        }
        *container = Some(Container::start(&self.recipe, &self.name, self.addr()).await?);
        Ok(())
    }

    /// Kills the server, even if it is paused. Another call does nothing.
    pub(crate) async fn kill(&self) -> Result<(), FaultError> {
        match self.act_on_running(Action::Kill).await {
            Err(FaultError::NotRunning) => Ok(()),
            killed => killed,
        }
    }

    /// Pauses every process in the container.
    pub(crate) async fn pause(&self) -> Result<(), FaultError> {
        self.act_on_running(Action::Pause).await
    }

    /// Resumes every process in the container.
    pub(crate) async fn resume(&self) -> Result<(), FaultError> {
        self.act_on_running(Action::Resume).await
    }

    /// Disconnects the container from its network. Its connections break.
    pub(crate) async fn disconnect(&self) -> Result<(), FaultError> {
        self.act(Action::Disconnect).await
    }

    /// Connects the container to its network again, with the same published port.
    pub(crate) async fn connect(&self) -> Result<(), FaultError> {
        self.act(Action::Connect).await
    }

    /// Removes the container and its volumes. The next start creates new ones.
    pub(crate) async fn forget_data(&self) {
        let container = self.container.lock().await.take();
        // The drop blocks until the engine has removed the container. If that fails, the next
        // start reports that the name is in use.
        let remove = move || {
            let _removed = container;
        };
        let _ = tokio::task::spawn_blocking(remove).await;
    }

    async fn container(&self) -> Result<MappedMutexGuard<'_, Container>, FaultError> {
        MutexGuard::try_map(self.container.lock().await, Option::as_mut)
            .map_err(|_| FaultError::NotRunning)
    }

    async fn act(&self, action: Action) -> Result<(), FaultError> {
        self.container().await?.act(action).await
    }

    async fn act_on_running(&self, action: Action) -> Result<(), FaultError> {
        match self.act(action).await {
            Err(_) if self.has_ended().await => Err(FaultError::NotRunning),
            done => done,
        }
    }
}

/// Whether container tests can run.
pub(crate) fn available() -> bool {
    static AVAILABLE: OnceLock<bool> = OnceLock::new();
    *AVAILABLE.get_or_init(|| has_image("redis:7") && has_image("mysql:9"))
}

/// Whether this build can start containers, and the engine has this image or can pull it. The
/// library cannot tell without a runtime, so this asks the `docker` command, which the reaper needs
/// too.
pub(crate) fn has_image(image: &str) -> bool {
    let quick = Duration::from_secs(10);
    cfg!(feature = "containers")
        && succeeds(&["info"], quick)
        && (succeeds(&["image", "inspect", image], quick)
            || succeeds(&["pull", "--quiet", image], PULLED_WITHIN))
}

/// Whether `docker` succeeds in time. Blocks the thread.
fn succeeds(args: &[&str], within: Duration) -> bool {
    let mut command = std::process::Command::new("docker");
    command
        .args(args)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let Ok(mut child) = command.spawn() else {
        return false;
    };
    let deadline = Instant::now() + within;
    while Instant::now() < deadline {
        match child.try_wait() {
            Ok(None) => std::thread::sleep(Duration::from_millis(10)),
            Ok(Some(status)) => return status.success(),
            Err(_) => break,
        }
    }
    let _ = child.kill();
    let _ = child.wait();
    false
}
