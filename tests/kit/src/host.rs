//! The places where a server can run, and the faults there. They are the same for Redis and SQL
//! servers.

pub(crate) mod container;
pub(crate) mod local;

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use tokio::time::timeout;

use crate::error::{FaultError, StartError};
use container::ContainerHost;
use local::LocalHost;

/// How long a server may take to answer. This is much longer than usual, because test machines get
/// busy.
const READY_WITHIN: Duration = Duration::from_secs(90);

/// A starting server may accept a connection and never answer it. The probe is then repeated.
const PROBE_WITHIN: Duration = Duration::from_secs(10);

/// One of the places where a server can run.
#[derive(Debug)]
pub(crate) enum Host {
    /// A child process.
    Local(LocalHost),
    /// A container.
    Container(ContainerHost),
    /// A server in an environment variable, which tests must not stop.
    Elsewhere(SocketAddr),
}

impl Host {
    /// The address for clients.
    pub(crate) fn addr(&self) -> SocketAddr {
        match self {
            Self::Local(host) => host.addr(),
            Self::Container(host) => host.addr(),
            Self::Elsewhere(addr) => *addr,
        }
    }

    pub(crate) fn is_in_container(&self) -> bool {
        matches!(self, Self::Container(_))
    }

    /// Kills the server.
    pub(crate) async fn kill(&self) -> Result<(), FaultError> {
        match self {
            Self::Local(host) => host.kill().await,
            Self::Container(host) => host.kill().await?,
            Self::Elsewhere(addr) => return Err(FaultError::NotOurs { addr: *addr }),
        }
        Ok(())
    }

    /// Pauses the server. Its connections stay open, and it does not answer.
    pub(crate) async fn pause(&self) -> Result<(), FaultError> {
        match self {
            Self::Local(host) => host.pause().await,
            Self::Container(host) => host.pause().await,
            Self::Elsewhere(addr) => Err(FaultError::NotOurs { addr: *addr }),
        }
    }

    /// Resumes the server.
    pub(crate) async fn resume(&self) -> Result<(), FaultError> {
        match self {
            Self::Local(host) => host.resume().await,
            Self::Container(host) => host.resume().await,
            Self::Elsewhere(addr) => Err(FaultError::NotOurs { addr: *addr }),
        }
    }

    /// Disconnects a container from its network.
    pub(crate) async fn disconnect(&self) -> Result<(), FaultError> {
        match self {
            Self::Container(host) => host.disconnect().await,
            _ => Err(FaultError::NoNetwork { addr: self.addr() }),
        }
    }

    /// Connects a container to its network again.
    pub(crate) async fn connect(&self) -> Result<(), FaultError> {
        match self {
            Self::Container(host) => host.connect().await,
            _ => Err(FaultError::NoNetwork { addr: self.addr() }),
        }
    }

    /// Starts a killed server again on the same port.
    pub(crate) async fn start_again(&self) -> Result<(), FaultError> {
        match self {
            Self::Local(host) => host.launch().await?,
            Self::Container(host) => host.launch().await?,
            Self::Elsewhere(addr) => return Err(FaultError::NotOurs { addr: *addr }),
        }
        Ok(())
    }

    /// Removes the data of a killed server.
    pub(crate) async fn forget_data(&self) -> Result<(), FaultError> {
        match self {
            Self::Local(host) => host.forget_data()?,
            Self::Container(host) => host.forget_data().await,
            Self::Elsewhere(addr) => return Err(FaultError::NotOurs { addr: *addr }),
        }
        Ok(())
    }

    /// The process id, if the server is a child process.
    pub(crate) async fn process_id(&self) -> Option<u32> {
        match self {
            Self::Local(host) => host.process_id().await,
            Self::Container(_) | Self::Elsewhere(_) => None,
        }
    }

    /// Waits until `probe` says that the server answers. Fails if the server has ended.
    pub(crate) async fn wait_ready<P, F>(&self, probe: P) -> Result<(), StartError>
    where
        P: Fn() -> F,
        F: Future<Output = bool>,
    {
        let started = Instant::now();
        // A container needs seconds to start, and each check of its state is a request to the
        // engine.
        let pause = Duration::from_millis(if self.is_in_container() { 200 } else { 4 });
        loop {
            if let Self::Local(host) = self {
                host.check_alive().await?;
            }
            if timeout(PROBE_WITHIN, probe()).await == Ok(true) {
                return Ok(());
            }
            if let Self::Container(host) = self
                && host.has_ended().await
            {
                return Err(StartError::Exited {
                    program: host.image(),
                    log: host.log().await,
                });
            }
            if started.elapsed() > READY_WITHIN {
                return Err(self.not_ready().await);
            }
            tokio::time::sleep(pause).await;
        }
    }

    async fn not_ready(&self) -> StartError {
        let (program, log) = match self {
            Self::Local(host) => (host.program(), host.log()),
            Self::Container(host) => (host.image(), host.log().await),
            Self::Elsewhere(addr) => (addr.to_string(), String::new()),
        };
        StartError::NotReady {
            program,
            after: READY_WITHIN,
            log,
        }
    }
}
