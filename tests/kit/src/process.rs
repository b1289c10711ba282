//! A child process that ends with its value, and with the test that started it.

use std::io;
use std::process::{self, Command, ExitStatus};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use crate::error::StartError;
use crate::reaper::Reaper;

/// How often a wait looks at the state of the process.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// A running or paused child process. It is killed on drop, or by the reaper if the test was
/// killed.
#[derive(Debug)]
pub struct Process {
    child: Mutex<process::Child>,
}

impl Process {
    /// Starts the process, and tells the reaper.
    ///
    /// # Errors
    ///
    /// If the process or the reaper cannot be started.
    pub fn spawn(command: &mut Command) -> Result<Self, StartError> {
        let reaper = Reaper::get()?;
        let name = command.get_program().to_string_lossy().into_owned();
        let child = command
            .spawn()
            .map_err(StartError::io(format!("cannot start {name}")))?;
        let process = Self {
            child: Mutex::new(child),
        };
        reaper.watch_process(process.id())?;
        Ok(process)
    }

    /// The process id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child().id()
    }

    /// Whether the process has ended.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        !matches!(self.exit_status(), Ok(None))
    }

    /// Waits for the end of the process.
    ///
    /// # Errors
    ///
    /// If the process does not end within that time.
    pub async fn ended(&self, within: Duration) -> io::Result<ExitStatus> {
        poll("end", within, || self.exit_status()).await
    }

    /// Whether a signal has paused the process.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        let pid = Pid::from_child(&self.child());
        matches!(waitid(WaitId::Pid(pid), options), Ok(Some(_)))
    }

    /// Waits until the process is paused, for example because it has sent SIGSTOP to itself.
    ///
    /// # Errors
    ///
    /// If the process does not stop within that time.
    pub async fn paused(&self, within: Duration) -> io::Result<()> {
        poll("stop", within, || Ok(self.is_paused().then_some(()))).await
    }

    /// Pauses the process, and returns when it has stopped.
    ///
    /// # Errors
    ///
    /// If the process has ended, or does not stop within five seconds.
    pub async fn pause(&self) -> io::Result<()> {
        self.signal(Signal::STOP)?;
        self.paused(Duration::from_secs(5)).await
    }

    /// Resumes the process.
    ///
    /// # Errors
    ///
    /// If the process has ended.
    pub fn resume(&self) -> io::Result<()> {
        self.signal(Signal::CONT)
    }

    /// Sends a signal to the process.
    ///
    /// # Errors
    ///
    /// If the process has ended.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        // Checks for the end first, because the id of a reaped process may belong to another
        // process.
        if let Some(status) = self.exit_status()? {
            return Err(io::Error::other(format!("the process has ended: {status}")));
        }
        Ok(kill_process(Pid::from_child(&self.child()), signal)?)
    }

    /// Kills the process, even if it is paused, and waits for its end.
    pub fn kill(&self) {
        let mut child = self.child();
        let _ = child.kill();
        // Tells the reaper before the wait, because after it the id may belong to another process.
        forget(&child);
        let _ = child.wait();
    }

    pub(crate) fn child(&self) -> MutexGuard<'_, process::Child> {
        self.child.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn exit_status(&self) -> io::Result<Option<ExitStatus>> {
        let mut child = self.child();
        let status = child.try_wait();
        if !matches!(status, Ok(None)) {
            forget(&child);
        }
        status
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

fn forget(child: &process::Child) {
    if let Ok(reaper) = Reaper::get() {
        reaper.forget(&child.id().to_string());
    }
}

/// Calls `look` until it returns a value. `event` completes the error "the process does not …".
async fn poll<T>(
    event: &str,
    within: Duration,
    look: impl Fn() -> io::Result<Option<T>>,
) -> io::Result<T> {
    let deadline = Instant::now() + within;
    loop {
        if let Some(value) = look()? {
            return Ok(value);
        }
        if Instant::now() > deadline {
            let message = format!("the process does not {event} within {within:?}");
            return Err(io::Error::new(io::ErrorKind::TimedOut, message));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
