//! The process that answers in a scene over HTTP: the program `stock` as shops run it, or the floor.

use std::net::SocketAddr;
use std::process::Stdio;

use anyhow::{Context as _, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::time::timeout;
use url::Url;

use super::child::{Instance, PATIENCE};
use super::contender::Contender;
use super::network::Host;
use super::orders::Orders;
use super::plan::DRAIN;

/// A process that listens. It is killed when it is dropped.
pub(super) struct Server {
    pub(super) address: SocketAddr,
    pub(super) id: u32,
    process: Process,
}

enum Process {
    Stock(Child),
    BareAxum(Box<Instance>),
}

impl Server {
    /// Starts the contender of `orders`, and returns when it listens. An instance of a shop has a `host`.
    pub(super) async fn start(orders: &Orders, host: Option<&Host>) -> anyhow::Result<Self> {
        if orders.contender == Contender::BareAxum {
            let (instance, address) = Instance::start(orders).await?;
            return Ok(Self {
                address: address.parse()?,
                id: instance.id().context("the floor has ended")?,
                process: Process::BareAxum(Box::new(instance)),
            });
        }
        let spawned = Self::spawn(&mut command(orders, host)?).await;
        spawned.with_context(|| format!("cannot start {}", orders.program.display()))
    }

    /// Starts a `stock serve` whose output is piped, and returns when it listens.
    pub(super) async fn spawn(command: &mut Command) -> anyhow::Result<Self> {
        let mut child = command.spawn()?;
        let output = child.stdout.take().context("a service without output")?;
        let mut lines = BufReader::new(output).lines();
        let line = timeout(PATIENCE, lines.next_line()).await??;
        let line = line.context("the service has ended")?;
        let address = line.strip_prefix("listening on http://");
        let address = address.with_context(|| format!("the service said `{line}`"))?;
        Ok(Self {
            address: address.parse()?,
            id: child.id().context("the service has ended")?,
            process: Process::Stock(child),
        })
    }

    /// Ends the process as Ctrl-C does. So it writes all orders, and releases its leases.
    pub(super) async fn stop(self) -> anyhow::Result<()> {
        match self.process {
            Process::BareAxum(instance) => drop(instance),
            Process::Stock(mut child) => {
                let id = Pid::from_raw(self.id.try_into()?).context("no process")?;
                kill_process(id, Signal::INT)?;
                let status = timeout(DRAIN, child.wait()).await??;
                ensure!(status.success(), "the service has ended with {status}");
            }
        }
        Ok(())
    }
}

fn command(orders: &Orders, host: Option<&Host>) -> anyhow::Result<Command> {
    let mut command = Command::new(&orders.program);
    let mut database = Url::parse(&orders.database)?;
    if orders.contender == Contender::WithoutTls {
        database
            .query_pairs_mut()
            .append_pair("ssl-mode", "DISABLED");
    }
    command
        .arg("serve")
        .env_clear()
        .env("DATABASE_URL", database.as_str())
        .env("REDLOCK_NODES", orders.nodes.join(","))
        .env("REDLOCK_RESTART_GUARD", "off")
        .env("STOCK_BIND", "127.0.0.1:0")
        // The default filter, without the lines of the start and the end.
        .env("RUST_LOG", "warn,sqlx=error")
        .stdout(Stdio::piped())
        .kill_on_drop(true);
    if let Some(connections) = orders.connections {
        command.env("STOCK_DATABASE_CONNECTIONS", connections.to_string());
    }
    if orders.contender == Contender::WithoutLockNodes {
        command.env_remove("REDLOCK_NODES");
    }
    if orders.contender == Contender::RowLock {
        command.env("STOCK_REPOSITORY", "row-lock");
    }
    if orders.contender == Contender::Resident {
        command.env("STOCK_REPOSITORY", "resident");
    }
    if orders.contender == Contender::Resident || host.is_some() {
        let redis = Url::parse(&orders.redis)?;
        command
            .env("REDIS_HOST", redis.host_str().unwrap_or_default())
            .env("REDIS_PORT", redis.port().unwrap_or(6379).to_string());
    }
    if let Some(host) = host {
        command
            .env("STOCK_BIND", host.bind().to_string())
            .env("STOCK_ADVERTISE", host.advertise().to_string());
    }
    Ok(command)
}
