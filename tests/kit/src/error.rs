//! Errors of starting servers and injecting faults. They tell the reader what to do.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

/// Why a server could not be started.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// A library is missing, or a server has neither a program nor a container engine.
    #[error("{what} is not installed: {advice}")]
    NotInstalled {
        /// The kind of server, or the library.
        what: &'static str,
        /// What to install, or which variable to set.
        advice: String,
    },
    /// A system call failed.
    #[error("{what}: {source}")]
    Io {
        /// The failed action.
        what: String,
        /// The system's error.
        source: io::Error,
    },
    /// The server ended before it answered.
    #[error("{program} ended at once; its log says:\n{log}")]
    Exited {
        /// The program.
        program: String,
        /// The end of its log.
        log: String,
    },
    /// The server did not answer in time.
    #[error("{program} did not answer within {after:?}; its log says:\n{log}")]
    NotReady {
        /// The program.
        program: String,
        /// The timeout.
        after: Duration,
        /// The end of its log.
        log: String,
    },
    /// All tried ports are taken.
    #[error("no free port between 10000 and 30000 on 127.0.0.1")]
    NoPort,
    /// The container engine failed.
    #[error("container {image}: {reason}")]
    Container {
        /// The image.
        image: String,
        /// The engine's error.
        reason: String,
    },
    /// The URL in an environment variable is invalid.
    #[error("{url}: {reason}")]
    Named {
        /// The URL.
        url: String,
        /// What is wrong with it.
        reason: String,
    },
}

impl StartError {
    /// Adds the failed action to a system error.
    pub(crate) fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let what = what.into();
        move |source| Self::Io { what, source }
    }
}

/// Why a fault could not be injected.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum FaultError {
    /// The server was named by an environment variable. Tests must not stop it.
    #[error("{addr} was named by the environment and is not ours to hurt")]
    NotOurs {
        /// The server.
        addr: SocketAddr,
    },
    /// Only a container can be disconnected from its network.
    #[error("{addr} is not in a container, so it cannot be taken off its network")]
    NoNetwork {
        /// The server.
        addr: SocketAddr,
    },
    /// The server is not running, so it cannot be paused or resumed.
    #[error("the server is not running")]
    NotRunning,
    /// A server without persistence cannot restart with its data.
    #[error("the server keeps nothing on disk: build it with `persistent(true)`")]
    NotPersistent,
    /// A system call failed.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The container engine failed.
    #[error("{0}")]
    Container(String),
    /// The server did not come back.
    #[error(transparent)]
    Start(#[from] StartError),
}
