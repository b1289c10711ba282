//! A running `stock serve`.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::ops::Deref;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use rustix::process::Signal;

use crate::child::Child;
use crate::error::StartError;
use crate::folder::Folder;

/// How long the service may take to listen, or to shut down.
const TIMEOUT: Duration = Duration::from_mins(1);

/// A `stock serve` that listens. It is a [`Child`], so it is killed when it is dropped.
#[derive(Debug)]
pub struct StockServer {
    child: Child,
    addr: SocketAddr,
    url: String,
    /// The folder in which the service looks for requests to pause.
    pauses: Option<Folder>,
}

impl StockServer {
    /// The command that runs `program` on a free port, without the variables of the user. The
    /// caller adds settings.
    pub fn command(program: impl AsRef<OsStr>) -> Command {
        Self::command_from(Command::new(program))
    }

    /// The same for a prepared command, such as a shell that sets limits and then runs the program.
    #[must_use]
    pub fn command_from(mut program: Command) -> Command {
        program.arg("serve").env_clear();
        program.env("STOCK_BIND", "127.0.0.1:0");
        program
    }

    /// Starts the command, and returns when the service listens. Its log is also copied to standard
    /// error.
    ///
    /// # Errors
    ///
    /// If the service cannot be started, ends, or does not listen within a minute.
    pub async fn start(command: &mut Command) -> Result<Self, StartError> {
        let child = Child::spawn_with_log(command)?;
        let failed = || StartError::io("stock serve does not listen");
        let first_line = child.line_after("", TIMEOUT).await.map_err(failed())?;
        let listening = parse(&first_line).ok_or_else(|| io::Error::other(first_line));
        let (url, addr) = listening.map_err(failed())?;
        Ok(Self {
            child,
            addr,
            url,
            pauses: None,
        })
    }

    /// Like [`start`](Self::start), for a service that can [pause itself](Self::pause_at). The
    /// program needs the feature `failpoints`.
    ///
    /// # Errors
    ///
    /// If the service cannot be started, ends, or does not listen within a minute.
    pub async fn start_pausable(command: &mut Command) -> Result<Self, StartError> {
        let pauses = Folder::create()?;
        let mut server = Self::start(command.env("STOCK_PAUSES", pauses.path())).await?;
        server.pauses = Some(pauses);
        Ok(server)
    }

    /// Makes the service pause itself (SIGSTOP) once, when it next reaches this failpoint.
    ///
    /// # Errors
    ///
    /// If the service was not started with [`start_pausable`](Self::start_pausable).
    pub fn pause_at(&self, failpoint: &str) -> io::Result<()> {
        fs::write(self.pause_request(failpoint)?, "")
    }

    /// Undoes [`pause_at`](Self::pause_at), whether or not the service has reached the failpoint.
    ///
    /// # Errors
    ///
    /// If no such pause was requested, or the service has ended.
    pub async fn end_pause_at(&self, failpoint: &str) -> io::Result<()> {
        match fs::remove_file(self.pause_request(failpoint)?) {
            // The service has taken the request, but may not have stopped yet.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.paused(TIMEOUT).await?;
                self.resume()
            }
            withdrawn => withdrawn,
        }
    }

    fn pause_request(&self, failpoint: &str) -> io::Result<PathBuf> {
        let folder = self.pauses.as_ref().ok_or(io::ErrorKind::Unsupported)?;
        Ok(folder.path().join(failpoint))
    }

    /// The address on which the service listens.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// The URL of the service, without a slash at the end.
    #[must_use]
    pub fn url(&self) -> String {
        self.url.clone()
    }

    /// Sends SIGTERM, and waits for the end of the graceful shutdown.
    ///
    /// # Errors
    ///
    /// If the service has already ended, or does not end within a minute.
    pub async fn stop(&self) -> io::Result<ExitStatus> {
        self.signal(Signal::TERM)?;
        self.ended(TIMEOUT).await
    }
}

impl Deref for StockServer {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.child
    }
}

/// Reads the URL and the address from a line such as `listening on https://127.0.0.1:8080`.
fn parse(line: &str) -> Option<(String, SocketAddr)> {
    let url = line.strip_prefix("listening on ")?;
    let (_, addr) = url.split_once("://")?;
    Some((url.to_owned(), addr.parse().ok()?))
}
