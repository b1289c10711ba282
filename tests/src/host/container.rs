//! A server in a container, on a published port that stays the same after restarts.
//!
//! Each action is one call of the `docker` command. A client library would add a minute to each first build.

use std::io;
use std::net::SocketAddr;
use std::process::{Output, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use tokio::process::Command;

use crate::error::{FaultError, StartError};
use crate::port::Port;
use crate::reaper::Reaper;

/// Time limit for an action, which may have to pull an image.
const DONE_WITHIN: Duration = Duration::from_secs(120);

/// The network of containers by default.
const NETWORK: &str = "bridge";

/// The arguments that remove a container and its data.
const REMOVE: [&str; 3] = ["rm", "--force", "--volumes"];

/// The image and the settings of a container.
#[derive(Debug)]
pub(crate) struct Recipe {
    /// The name of the image, with its tag.
    pub(crate) image: &'static str,
    /// The port inside of the container.
    pub(crate) port: u16,
    /// Environment variables, as `NAME=value`.
    pub(crate) env: &'static [&'static str],
    pub(crate) command: Vec<String>,
}

/// A container, its published port, and its settings for another start.
#[derive(Debug)]
pub(crate) struct ContainerHost {
    recipe: Recipe,
    name: String,
    port: Port,
}

impl ContainerHost {
    /// Creates and starts a container. Its server may not answer yet.
    pub(crate) async fn start(recipe: Recipe) -> Result<Self, StartError> {
        let port = Port::draw()?;
        // While the port is ours, the name is unique on this machine. Afterwards the process id keeps it unique.
        let name = format!("testkit-{}-{}", std::process::id(), port.number());
        // The reaper gets the name first, because the process may die while the container is created.
        Reaper::get()?.watch_container(&name)?;
        let host = Self { recipe, name, port };
        let refused = |error: FaultError| StartError::Container {
            image: host.image(),
            reason: error.to_string(),
        };
        host.create().await.map_err(refused)?;
        host.launch().await.map_err(refused)?;
        Ok(host)
    }

    /// The address for clients.
    pub(crate) fn addr(&self) -> SocketAddr {
        self.port.addr()
    }

    /// The address inside of the container network. The published port goes through a proxy.
    pub(crate) async fn direct_addr(&self) -> Result<SocketAddr, FaultError> {
        let text = self
            .inspect("{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}")
            .await?;
        let address = text
            .parse()
            .map_err(|_| FaultError::Container(format!("{} has no address", self.name)))?;
        Ok(SocketAddr::new(address, self.recipe.port))
    }

    /// The image, for messages.
    pub(crate) fn image(&self) -> String {
        self.recipe.image.to_owned()
    }

    /// Whether the server has ended. False if the engine does not answer.
    pub(crate) async fn has_ended(&self) -> bool {
        self.inspect("{{.State.Status}}")
            .await
            .is_ok_and(|status| status != "running" && status != "paused")
    }

    /// The end of the server's log.
    pub(crate) async fn log(&self) -> String {
        let output = output(&["logs", "--tail", "20", &self.name]).await;
        output.map_or_else(
            |error| error.to_string(),
            |output| text(&[output.stdout, output.stderr].concat()),
        )
    }

    /// Starts the container, after its creation or a kill.
    pub(crate) async fn launch(&self) -> Result<(), FaultError> {
        self.act(&["start"]).await
    }

    /// Kills the server, even if it is paused. Another call does nothing.
    pub(crate) async fn kill(&self) -> Result<(), FaultError> {
        match self.act_on_running("kill").await {
            Err(FaultError::NotRunning) => Ok(()),
            killed => killed,
        }
    }

    /// Pauses every process in the container.
    pub(crate) async fn pause(&self) -> Result<(), FaultError> {
        self.act_on_running("pause").await
    }

    /// Resumes every process in the container.
    pub(crate) async fn resume(&self) -> Result<(), FaultError> {
        self.act_on_running("unpause").await
    }

    /// Disconnects the container from its network. Its connections break.
    pub(crate) async fn disconnect(&self) -> Result<(), FaultError> {
        self.act(&["network", "disconnect", NETWORK]).await
    }

    /// Connects the container to its network again, with the same published port.
    pub(crate) async fn connect(&self) -> Result<(), FaultError> {
        self.act(&["network", "connect", NETWORK]).await
    }

    /// Replaces the container and its volumes with new ones.
    pub(crate) async fn forget_data(&self) -> Result<(), FaultError> {
        self.act(&REMOVE).await?;
        self.create().await
    }

    async fn create(&self) -> Result<(), FaultError> {
        let Recipe {
            image,
            port,
            env,
            command,
        } = &self.recipe;
        let ports = format!("{}:{port}", self.addr());
        let mut args = vec!["create", "--name", &self.name, "--publish", &ports];
        args.extend(env.iter().flat_map(|variable| ["--env", variable]));
        args.push(image);
        args.extend(command.iter().map(String::as_str));
        docker(&args).await.map(drop)
    }

    async fn act(&self, action: &[&str]) -> Result<(), FaultError> {
        docker(&[action, &[&self.name]].concat()).await.map(drop)
    }

    async fn act_on_running(&self, action: &str) -> Result<(), FaultError> {
        match self.act(&[action]).await {
            Err(_) if self.has_ended().await => Err(FaultError::NotRunning),
            done => done,
        }
    }

    async fn inspect(&self, template: &str) -> Result<String, FaultError> {
        docker(&["inspect", "--format", template, &self.name]).await
    }
}

impl Drop for ContainerHost {
    fn drop(&mut self) {
        // The name stays on the reaper's list, because a cancelled creation can still succeed later.
        succeeds(&[&REMOVE[..], &[&self.name]].concat(), DONE_WITHIN);
    }
}

/// Whether container tests can run.
pub(crate) fn available() -> bool {
    static AVAILABLE: OnceLock<bool> = OnceLock::new();
    *AVAILABLE.get_or_init(|| has_image("redis:7") && has_image("mysql:9"))
}

/// Whether a container engine has this image, or can pull it.
pub(crate) fn has_image(image: &str) -> bool {
    let quick = Duration::from_secs(10);
    succeeds(&["info"], quick)
        && (succeeds(&["image", "inspect", image], quick)
            || succeeds(&["pull", "--quiet", image], DONE_WITHIN))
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

/// Runs `docker`, and returns its output.
async fn docker(args: &[&str]) -> Result<String, FaultError> {
    let output = output(args).await?;
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(FaultError::Container(text(&output.stderr)))
    }
}

async fn output(args: &[&str]) -> io::Result<Output> {
    let output = Command::new("docker")
        .args(args)
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    let late = |_| {
        io::Error::other(format!(
            "`docker {}` did not end within {DONE_WITHIN:?}",
            args.join(" ")
        ))
    };
    tokio::time::timeout(DONE_WITHIN, output)
        .await
        .map_err(late)?
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).trim().to_owned()
}
