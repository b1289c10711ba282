//! Redis servers, with the faults that a distributed lock must survive.

mod builder;
mod cluster;
mod cluster_bus;
mod machines;
mod sentinel;
mod sentinel_group;
mod shared;

use std::io;
use std::net::SocketAddr;

pub use builder::RedisBuilder;
pub use cluster::RedisCluster;
pub use cluster_bus::ClusterBus;
pub use machines::MACHINES;
pub use sentinel::Sentinel;
pub use sentinel_group::SentinelGroup;
pub use shared::shared_redis;

use crate::error::{FaultError, StartError};
use crate::host::Host;
use crate::resp::{self, Reply};

/// The data of a restarted server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restart {
    /// None.
    Empty,
    /// All its data. Only for a server with [`RedisBuilder::persistent`].
    WithData,
}

/// A running Redis (or Valkey) server. It is stopped, and its folder removed, when this value is
/// dropped.
#[derive(Debug)]
pub struct RedisServer {
    host: Host,
    url: String,
    // Sent before each command of this library: AUTH and SELECT, if they are needed.
    hello: Vec<Vec<String>>,
    persistent: bool,
}

impl RedisServer {
    /// Starts a server without persistence, on a free port.
    ///
    /// # Errors
    ///
    /// If neither a program nor a container engine is available. The error says what to install.
    pub async fn start() -> Result<Self, StartError> {
        Self::builder().start().await
    }

    /// A builder for a server with other settings.
    pub fn builder() -> RedisBuilder {
        RedisBuilder::default()
    }

    /// Starts several servers at the same time.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`]. Servers that did start are stopped again.
    pub async fn fleet(count: usize) -> Result<Vec<Self>, StartError> {
        let starting: Vec<_> = (0..count).map(|_| tokio::spawn(Self::start())).collect();
        let mut servers = Vec::with_capacity(count);
        for task in starting {
            let started = task
                .await
                .map_err(|error| StartError::io("a start was cut short")(error.into()))?;
            servers.push(started?);
        }
        Ok(servers)
    }

    /// `redis://127.0.0.1:PORT` without the password, or the URL from the environment variable.
    #[must_use]
    pub fn url(&self) -> String {
        self.url.clone()
    }

    /// The address.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.host.addr()
    }

    /// The port.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.addr().port()
    }

    /// Kills the server (SIGKILL). Connections break, and data that was not on disk is lost.
    /// Another call does nothing.
    ///
    /// # Errors
    ///
    /// If the server belongs to the environment, or the container engine fails.
    pub async fn kill(&self) -> Result<(), FaultError> {
        self.host.kill().await
    }

    /// Pauses the server (SIGSTOP). Connections stay open, and it does not answer.
    ///
    /// # Errors
    ///
    /// If the server belongs to the environment or does not run, or a system call fails.
    pub async fn pause(&self) -> Result<(), FaultError> {
        self.host.pause().await
    }

    /// Resumes a paused server (SIGCONT). It then answers the waiting requests.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::pause`].
    pub async fn resume(&self) -> Result<(), FaultError> {
        self.host.resume().await
    }

    /// Whether it is in a container, and so can be disconnected from its network.
    #[must_use]
    pub fn is_in_container(&self) -> bool {
        self.host.is_in_container()
    }

    /// Disconnects a server in a container from its network. Its connections break.
    ///
    /// # Errors
    ///
    /// If it is not in a container, or the container engine fails.
    pub async fn disconnect(&self) -> Result<(), FaultError> {
        self.host.disconnect().await
    }

    /// Connects the server to its network again.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::disconnect`].
    pub async fn connect(&self) -> Result<(), FaultError> {
        self.host.connect().await
    }

    /// Kills the server if it runs, and starts it again on the same port. Returns when it answers.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::kill`] and [`RedisServer::start`]. [`FaultError::NotPersistent`] if the
    /// server has no data on disk.
    pub async fn restart(&self, restart: Restart) -> Result<(), FaultError> {
        if restart == Restart::WithData && !self.persistent {
            return Err(FaultError::NotPersistent);
        }
        self.host.kill().await?;
        if restart == Restart::Empty && self.persistent {
            self.host.forget_data().await?;
        }
        self.host.start_again().await?;
        Ok(self.wait_ready().await?)
    }

    /// Sends a command, with the password if the server has one. Returns the answer.
    ///
    /// # Errors
    ///
    /// If the server does not answer within five seconds. An error of the server is a
    /// [`Reply::Error`].
    pub async fn command(&self, command: &[&str]) -> io::Result<Reply> {
        let hello: Vec<Vec<&str>> = self
            .hello
            .iter()
            .map(|words| words.iter().map(String::as_str).collect())
            .collect();
        let mut all: Vec<&[&str]> = hello.iter().map(Vec::as_slice).collect();
        all.push(command);
        resp::ask(self.addr(), &all).await
    }

    /// Fills the server's memory for a moment, so that it evicts keys under its `maxmemory-policy`.
    /// Under `volatile-ttl`, those are the keys with less than an hour to live.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::command`], or if `INFO` does not show the memory in use.
    pub async fn evict(&self) -> io::Result<()> {
        self.command(&["SETRANGE", "filler", "4000000", "x"])
            .await?;
        self.command(&["EXPIRE", "filler", "3600"]).await?;
        let info = self.command(&["INFO", "memory"]).await?;
        let mut lines = info.text().unwrap_or_default().lines();
        let used = lines.find_map(|line| line.strip_prefix("used_memory:")?.parse::<u64>().ok());
        let used = used.ok_or_else(|| io::Error::other("INFO has no used_memory"))?;
        // A server evicts before it runs a command, so the last one comes too late to prevent that.
        let limit = used.saturating_sub(2_000_000).to_string();
        for [name, value] in [
            ["maxmemory-samples", "64"],
            ["maxmemory", &limit],
            ["maxmemory", "0"],
        ] {
            self.command(&["CONFIG", "SET", name, value]).await?;
        }
        self.command(&["DEL", "filler"]).await.map(drop)
    }

    /// Disconnects the server's replicas, and lets them connect again only if `is_allowed`.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::command`].
    pub async fn allow_replication(&self, is_allowed: bool) -> io::Result<()> {
        let rules = if is_allowed {
            ["+psync", "+sync"]
        } else {
            ["-psync", "-sync"]
        };
        self.command(&[&["ACL", "SETUSER", "default"], &rules[..]].concat())
            .await?;
        self.command(&["CLIENT", "KILL", "TYPE", "replica"])
            .await
            .map(drop)
    }

    /// The keys that match a pattern, sorted.
    ///
    /// # Panics
    ///
    /// If the server does not answer, or returns an error.
    pub async fn keys(&self, pattern: &str) -> Vec<String> {
        let reply = self.command(&["KEYS", pattern]).await;
        let Ok(Reply::List(items)) = reply else {
            panic!("{} does not list its keys: {reply:?}", self.url)
        };
        let mut keys: Vec<_> = items
            .iter()
            .filter_map(Reply::text)
            .map(str::to_owned)
            .collect();
        keys.sort();
        keys
    }

    /// Waits until this server answers. Another one may have taken the port first.
    async fn wait_ready(&self) -> Result<(), StartError> {
        let process_id = self.host.process_id().await;
        self.host.wait_ready(|| self.answers(process_id)).await
    }

    async fn answers(&self, process_id: Option<u32>) -> bool {
        match self.command(&["INFO"]).await {
            Ok(Reply::Text(info)) => {
                let info = String::from_utf8_lossy(&info);
                let says = |line: &str| info.lines().any(|other| other == line);
                // INFO is answered even while the server still loads its data.
                says("loading:0") && process_id.is_none_or(|id| says(&format!("process_id:{id}")))
            }
            // The user settings are unknown here. The error shows at least that the server runs.
            Ok(Reply::Error(error)) => ["NOAUTH", "NOPERM", "WRONGPASS"]
                .iter()
                .any(|code| error.starts_with(code)),
            _ => false,
        }
    }
}
