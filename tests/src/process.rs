//! A child process that ends with its value, and with the test that started it.

use std::io;
use std::process::{Child, ChildStdin, ChildStdout, Command};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use crate::error::StartError;
use crate::reaper::Reaper;

/// A running or paused child process. It is killed on drop, or by the reaper if the test was killed.
#[derive(Debug)]
pub struct Process {
    child: Child,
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
        let process = Self { child };
        reaper.watch_process(process.id())?;
        Ok(process)
    }

    /// The process id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Its standard input, if it is piped and was not taken before.
    pub fn take_input(&mut self) -> Option<ChildStdin> {
        self.child.stdin.take()
    }

    /// Its standard output, if it is piped and was not taken before.
    pub fn take_output(&mut self) -> Option<ChildStdout> {
        self.child.stdout.take()
    }

    /// Whether it has ended by itself.
    pub fn has_ended(&mut self) -> bool {
        let ended = !matches!(self.child.try_wait(), Ok(None));
        if ended {
            self.forget();
        }
        ended
    }

    /// Pauses the process, and returns when it has stopped.
    ///
    /// # Errors
    ///
    /// If the process has ended, or does not stop within five seconds.
    pub async fn pause(&self) -> io::Result<()> {
        self.signal(Signal::STOP)?;
        let deadline = Instant::now() + Duration::from_secs(5);
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        while waitid(WaitId::Pid(self.pid()), options)?.is_none() {
            if Instant::now() > deadline {
                return Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    "the process does not stop",
                ));
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        Ok(())
    }

    /// Resumes the process.
    ///
    /// # Errors
    ///
    /// If the process has ended.
    pub fn resume(&self) -> io::Result<()> {
        self.signal(Signal::CONT)
    }

    /// Kills the process, even if it is paused, and waits for its end.
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        // Called before the wait, because after it the id may belong to another process.
        self.forget();
        let _ = self.child.wait();
    }

    fn forget(&self) {
        if let Ok(reaper) = Reaper::get() {
            reaper.forget(&self.id().to_string());
        }
    }

    fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process(self.pid(), signal)?)
    }

    fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}
