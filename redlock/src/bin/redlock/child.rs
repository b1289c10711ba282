//! The command that runs under the lock, and how it is ended.
//!
//! Killing a shell script leaves its own children running, and they would continue without the lock. So the command
//! gets its own process group. On Linux this process also adopts orphaned descendants (`PR_SET_CHILD_SUBREAPER`), so
//! that every descendant can be found. In the foreground of a terminal the command stays in our group, because it could
//! not read from the terminal otherwise. Its descendants are then found by their parents alone.

use std::ffi::OsString;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep, timeout};

use crate::family;
use crate::output::Failure;
use crate::signals::{Signals, sent_by_terminal};
use crate::status::by_signal;

/// How often to check whether all processes have ended.
const LOOK: Duration = Duration::from_millis(10);
/// A process that survives SIGKILL for this long hangs in the kernel.
const KILLED: Duration = Duration::from_secs(5);

/// The running command.
pub(crate) struct Child {
    process: tokio::process::Child,
    pid: Pid,
    /// Whether the command has its own process group.
    leads_group: bool,
    /// Whether the command was waited for. Another process may have its id from then on.
    ended: bool,
}

impl Child {
    /// Starts the command.
    pub(crate) fn start(
        command: &[OsString],
        environment: &[(&str, String)],
        in_foreground: bool,
    ) -> Result<Self, Failure> {
        let Some((program, args)) = command.split_first() else {
            return Err(Failure::usage("no command"));
        };
        family::adopt_orphans();
        let mut starting = Command::new(program);
        starting
            .args(args)
            .envs(environment.iter().map(|(name, value)| (name, value)));
        if !in_foreground {
            starting.process_group(0);
        }
        let process = starting
            .spawn()
            .map_err(|error| Failure::not_started(&program.to_string_lossy(), &error))?;
        let pid = process
            .id()
            .and_then(|id| i32::try_from(id).ok())
            .and_then(Pid::from_raw);
        let pid =
            pid.ok_or_else(|| Failure::system("the command cannot be watched", &"it has no id"))?;
        Ok(Self {
            process,
            pid,
            leads_group: !in_foreground,
            ended: false,
        })
    }

    /// Waits for the exit status of the command. Meanwhile forwards our signals, and reaps its orphans.
    pub(crate) async fn attended(
        &mut self,
        signals: &mut Signals,
        in_foreground: bool,
    ) -> Result<u8, Failure> {
        let refused = |error: io::Error| Failure::system("the command cannot be watched", &error);
        let mut deaths = signal(SignalKind::child()).map_err(refused)?;
        loop {
            tokio::select! {
                status = self.process.wait() => return Ok(exit_status(status.map_err(refused)?)),
                signal = signals.next() => {
                    if !sent_by_terminal(signal, in_foreground) {
                        self.forward(signal);
                    }
                }
                _ = deaths.recv() => family::bury(self.pid),
            }
        }
    }

    /// Ends the command and its descendants: by SIGTERM, and by SIGKILL after `grace`. False if a process survives.
    pub(crate) async fn end(&mut self, grace: Duration) -> bool {
        if !grace.is_zero() {
            self.signal_all(Signal::TERM);
            // A stopped process must continue before it can end.
            self.signal_all(Signal::CONT);
            if timeout(grace, self.gone()).await.is_ok() {
                return true;
            }
        }
        let killed = Instant::now();
        while killed.elapsed() < KILLED {
            // Repeated, because a killed process may just have started another one.
            self.signal_all(Signal::KILL);
            if timeout(LOOK, self.gone()).await.is_ok() {
                return true;
            }
        }
        false
    }

    /// Forwards `signal` to the whole process group of the command.
    fn forward(&self, signal: Signal) {
        // A command that catches TSTP would continue without a lock, because we stop and renew nothing.
        let passed = if signal == Signal::TSTP {
            Signal::STOP
        } else {
            signal
        };
        self.signal_group(passed);
        if signal == Signal::TSTP {
            let _ = kill_process(rustix::process::getpid(), Signal::STOP);
        }
    }

    fn signal_group(&self, signal: Signal) {
        // An error means that no process is left.
        let _ = if self.leads_group {
            kill_process_group(self.pid, signal)
        } else {
            kill_process(self.pid, signal)
        };
    }

    fn signal_all(&self, signal: Signal) {
        if !self.ended || !family::IS_KNOWN {
            self.signal_group(signal);
        }
        for pid in family::living() {
            let _ = kill_process(pid, signal);
        }
    }

    /// Resolves when the command and all its descendants have ended.
    async fn gone(&mut self) {
        loop {
            self.ended = !matches!(self.process.try_wait(), Ok(None));
            if self.ended && family::living().is_empty() {
                return;
            }
            sleep(LOOK).await;
        }
    }
}

fn exit_status(status: ExitStatus) -> u8 {
    match (status.code(), status.signal()) {
        (Some(code), _) => u8::try_from(code).unwrap_or(u8::MAX),
        (None, signal) => by_signal(signal.unwrap_or_default()),
    }
}
