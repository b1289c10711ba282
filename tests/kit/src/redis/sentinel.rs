//! One Redis Sentinel.

use std::io;
use std::net::SocketAddr;

use crate::error::{FaultError, StartError};
use crate::folder::Folder;
use crate::host::Host;
use crate::host::local::LocalHost;
use crate::port::Port;
use crate::program;
use crate::redis::RedisServer;
use crate::redis::builder::not_installed;
use crate::resp::{self, Reply};

/// The file in which a Sentinel keeps its settings and its state.
const SETTINGS: &str = "sentinel.conf";

/// A running Sentinel. It is stopped when this value is dropped.
#[derive(Debug)]
pub struct Sentinel {
    host: Host,
}

impl Sentinel {
    /// Starts a Sentinel with more lines of `settings`, and returns when it responds.
    ///
    /// # Errors
    ///
    /// If `redis-server` is not installed, or rejects the settings.
    pub async fn start(settings: &str) -> Result<Self, StartError> {
        let program = program::find(&["redis-server", "valkey-server"]);
        let (folder, port) = (Folder::create()?, Port::draw()?);
        let text = format!("bind 127.0.0.1\nport {}\n{settings}\n", port.number());
        std::fs::write(folder.path().join(SETTINGS), text)
            .map_err(StartError::io("cannot write the settings of a Sentinel"))?;
        let args = [SETTINGS, "--sentinel"].map(str::to_owned).into();
        let host = LocalHost::new(program.ok_or_else(not_installed)?, args, folder, port);
        host.launch().await?;
        let sentinel = Self {
            host: Host::Local(host),
        };
        sentinel.wait_ready().await?;
        Ok(sentinel)
    }

    /// Starts a Sentinel that knows `primary` as the service `locks`.
    ///
    /// # Errors
    ///
    /// As [`Sentinel::start`].
    pub async fn of(primary: &RedisServer) -> Result<Self, StartError> {
        let port = primary.port();
        Self::start(&format!("sentinel monitor locks 127.0.0.1 {port} 1")).await
    }

    /// The address.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.host.addr()
    }

    /// The plain URL of the Sentinel itself.
    #[must_use]
    pub fn url(&self) -> String {
        format!("redis://{}", self.addr())
    }

    /// The URL of the service `locks`, with only this Sentinel.
    #[must_use]
    pub fn service_url(&self) -> String {
        format!("redis+sentinel://{}/locks", self.addr())
    }

    /// Sends a command, whose words are separated by spaces. Returns the response.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::command`].
    pub async fn command(&self, command: &str) -> io::Result<Reply> {
        let words: Vec<_> = command.split(' ').collect();
        resp::ask(self.addr(), &[&words]).await
    }

    /// Returns the port of the primary that the Sentinel names for `locks`, if it names one.
    pub async fn named_port(&self) -> Option<u16> {
        let asking = self.command("SENTINEL GET-MASTER-ADDR-BY-NAME locks");
        let Ok(Reply::List(address)) = asking.await else {
            return None;
        };
        address.get(1)?.text()?.parse().ok()
    }

    /// Returns how many `REPLICAS` or other `SENTINELS` of `locks` the Sentinel knows.
    pub async fn count(&self, kind: &str) -> usize {
        match self.command(&format!("SENTINEL {kind} locks")).await {
            Ok(Reply::List(known)) => known.len(),
            _ => 0,
        }
    }

    /// Asks for a failover of `locks`. False if the Sentinel refuses, as it does until it has met a
    /// replica.
    pub async fn begins_failover(&self) -> bool {
        let response = self.command("SENTINEL FAILOVER locks").await;
        response.is_ok_and(|response| response == Reply::from("OK"))
    }

    /// Whether the Sentinel leads a failover of `locks`. It names the new primary before the
    /// failover is over.
    pub async fn leads_failover(&self) -> bool {
        let Ok(Reply::List(fields)) = self.command("SENTINEL MASTER locks").await else {
            return false;
        };
        let mut texts = fields.iter().filter_map(Reply::text);
        texts.any(|text| text.contains("failover_in_progress"))
    }

    /// Kills the Sentinel (SIGKILL).
    ///
    /// # Errors
    ///
    /// As [`RedisServer::kill`].
    pub async fn kill(&self) -> Result<(), FaultError> {
        self.host.kill().await
    }

    /// Pauses the Sentinel (SIGSTOP).
    ///
    /// # Errors
    ///
    /// As [`RedisServer::pause`].
    pub async fn pause(&self) -> Result<(), FaultError> {
        self.host.pause().await
    }

    /// Resumes a paused Sentinel (SIGCONT).
    ///
    /// # Errors
    ///
    /// As [`RedisServer::pause`].
    pub async fn resume(&self) -> Result<(), FaultError> {
        self.host.resume().await
    }

    /// Kills the Sentinel if it runs, and starts it again with the state that it has saved.
    ///
    /// # Errors
    ///
    /// As [`Sentinel::start`].
    pub async fn restart(&self) -> Result<(), FaultError> {
        self.host.kill().await?;
        self.host.start_again().await?;
        Ok(self.wait_ready().await?)
    }

    async fn wait_ready(&self) -> Result<(), StartError> {
        let responds = async || self.command("PING").await.is_ok();
        self.host.wait_ready(responds).await
    }
}
