//! Supervises the job of `redlock run`: the command and all its descendants.
//!
//! ```text
//! redlock ── watchdog ── command ── descendants
//! ```
//!
//! **Processes.** `redlock` holds the lock and makes the decisions. The
//! [watchdog](crate::run::watchdog) is the command's parent, and carries them out. It runs outside
//! the process group of `redlock`, so it survives a signal to that group. If either of the two
//! dies, the other kills the job.
//!
//! **The process group and the terminal** belong to the caller. With a controlling terminal, the
//! command stays in the group of `redlock`, so the shell's job control, pipelines and Ctrl-C for a
//! calling script work as usual. Without a terminal, or when called from a script in the
//! background, the command gets its own group, so that a signal to the caller's group reaches it
//! only once. [`Terminal`] explains how a command in another group can use the terminal.
//!
//! **The lock may end** once the command has exited on its own, or once the whole job is gone.
//! Until then it is renewed. If renewals fail, the job is terminated before the lease's validity
//! runs out.
//!
//! | event | the job |
//! |---|---|
//! | `redlock` gets a signal that it handles | gets the signal, and we wait for it: [`SignalForwarding`] |
//! | a signal ends the command | is waited for; what remains gets SIGTERM after the grace period |
//! | the lease is about to end, or is lost; `--max-hold` | gets SIGTERM, then SIGKILL: [`JobTiming`] |
//! | `redlock` is stopped | is stopped too, and killed at the end of the validity |
//! | `redlock` dies for any reason | is killed |

mod forwarding;
mod timing;

use std::fmt;
use std::time::Instant;

use futures_util::FutureExt as _;
use nix::sys::signal::Signal;
use redlock::{Guard, LossReason};
use tokio::time::{sleep, timeout};

use self::forwarding::SignalForwarding;
pub(crate) use self::timing::JobTiming;
use crate::options::Run;
use crate::output::{FatalError, Output};
use crate::run::process_tree::{EXIT_TIMEOUT_AFTER_SIGKILL, Reach};
use crate::run::signals::{ReceivedSignal, SignalIntent, Signals, stop_own_group};
use crate::run::terminal::{self, CommandStopReaction, Terminal};
use crate::run::watchdog::{HEARTBEAT_TIMEOUT, Moment, Order, Report, Watchdog};
use crate::status::Exit;

const SUDO_HINT: &str = "use `sudo redlock run` instead of `sudo` inside the command";

/// How a job has ended.
pub(crate) enum JobEnd {
    /// The job ended without `redlock` terminating it. The exit is a signal only if `redlock`
    /// received that signal too.
    Exited(Exit),
    /// `redlock` terminated the job, because the lock was ending.
    Lost {
        reason: LossReason,
        survivors: Survivors,
    },
}

/// Which processes remain after `redlock` has terminated a job.
#[derive(Clone, Copy)]
pub(crate) enum Survivors {
    Nothing,
    /// Some processes were sent SIGKILL, but are stuck in the kernel.
    Killed,
    /// We lack permission to signal the process with this pid.
    Forbidden(i32),
}

impl fmt::Display for Survivors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => f.write_str("the command was terminated"),
            Self::Killed => f.write_str("the command was killed but has not exited yet"),
            Self::Forbidden(pid) => {
                write!(
                    f,
                    "process {pid} cannot be signalled, and keeps running without the lock; \
                     {SUDO_HINT}"
                )
            }
        }
    }
}

/// Runs a job for as long as a lock is held.
pub(crate) struct Supervisor<'a> {
    guard: &'a Guard,
    signals: &'a mut Signals,
    watchdog: &'a mut Watchdog,
    terminal: Terminal,
    timing: JobTiming,
    output: Output,
    started_at: Moment,
    /// When the watchdog was last told the deadline.
    last_heartbeat_at: Moment,
    /// When the job must be gone, so that it does not outlive the last confirmed lease.
    ///
    /// NOTE: this deadline must stay even if the nodes have lost the key. The restart guard keeps
    /// the next holder out only until that lease has ended.
    lease_end: Moment,
    forwarding: SignalForwarding,
    shutdown: Option<Shutdown>,
    /// How the command has ended.
    exit: Option<Exit>,
    /// When the processes that outlive the command get SIGTERM.
    terminate_rest_at: Option<Moment>,
    /// When the watchdog began to kill the job.
    killed_at: Option<Instant>,
    /// What to report if any process survives being killed.
    survivors: Survivors,
    is_gone: bool,
}

/// A termination of the job that `redlock` has started.
#[derive(Clone, Copy)]
struct Shutdown {
    reason: LossReason,
    grace_end: Moment,
}

impl<'a> Supervisor<'a> {
    pub(crate) fn new(
        guard: &'a Guard,
        signals: &'a mut Signals,
        watchdog: &'a mut Watchdog,
        options: &Run,
        output: Output,
    ) -> Self {
        let now = Moment::now();
        Self {
            guard,
            signals,
            watchdog,
            terminal: Terminal::open(),
            timing: JobTiming::of(options),
            output,
            started_at: now,
            last_heartbeat_at: now,
            lease_end: now,
            forwarding: SignalForwarding::new(options.signal),
            shutdown: None,
            exit: None,
            terminate_rest_at: None,
            killed_at: None,
            survivors: Survivors::Killed,
            is_gone: false,
        }
    }

    /// Starts the job, and returns when the lock may end.
    pub(crate) async fn run(mut self) -> Result<JobEnd, FatalError> {
        let job_end = self.supervise().await;
        self.watchdog.shut_down().await;
        if let Some(command) = self.watchdog.command_pid() {
            self.terminal.take_back_from_command(command);
        }
        job_end
    }

    // NOTE: never block in this loop. The watchdog kills the job if `redlock` does not extend its
    // deadline in time.
    async fn supervise(&mut self) -> Result<JobEnd, FatalError> {
        // Renew the lease before the job starts, if a slow acquisition has left little of it.
        self.renew_if_late().await;
        if let Some(received) = self.signals.drain_terminating().first() {
            return Ok(JobEnd::Exited(Exit::Signal(received.signal as i32)));
        }
        // Send the watchdog its first deadline, which makes it start the job.
        self.send_heartbeat().await;
        loop {
            if Moment::now().since(self.last_heartbeat_at) > HEARTBEAT_TIMEOUT {
                self.renew_if_late().await;
            }
            self.terminate_if_due().await;
            self.send_heartbeat().await;
            tokio::select! {
                biased;
                report = self.watchdog.next_report() => match report? {
                    Report::Stopped(signal) => self.on_command_stopped(signal).await?,
                    report => self.handle_watchdog_report(report).await,
                },
                received = self.signals.next() => self.handle_signal(received).await?,
                () = self.guard.expiring(self.timing.validity_left_at_sigterm()), if self.shutdown.is_none() => {}
                () = sleep(self.timing.heartbeat_interval()) => {}
            }
            if let Some(job_end) = self.job_end() {
                return Ok(job_end);
            }
        }
    }

    /// Renews the lease if it ran low while `redlock` was stopped or waiting. No renewal has failed
    /// in that case, so there is no reason yet to terminate the job.
    async fn renew_if_late(&self) {
        let validity = self.guard.validity();
        if self.shutdown.is_none() && self.timing.is_renewal_late(validity) {
            // Ignore the result. If the renewal fails, `terminate_if_due` sees the low validity and
            // ends the job.
            let _ = timeout(validity / 2, self.guard.extend(self.timing.ttl)).await;
        }
    }

    /// Sends SIGTERM to the job if the lock is ending, or if processes have outlived the command
    /// for too long.
    async fn terminate_if_due(&mut self) {
        if self.shutdown.is_some() {
            return;
        }
        let now = Moment::now();
        if let Some((reason, message)) = self.reason_to_terminate_job(now) {
            self.shutdown = Some(Shutdown {
                reason,
                grace_end: now.after(self.timing.grace),
            });
            if !self.timing.grace.is_zero() {
                self.forward_signal(Signal::SIGTERM, Reach::All).await;
            }
            self.output
                .warn(&format!("{message}; terminating the command"));
        } else if self.terminate_rest_at.is_some_and(|at| at <= now)
            && !self.forwarding.has_forwarded(Signal::SIGTERM)
        {
            // Send SIGTERM to the processes that have outlived the command. The background
            // processes of a script ignore Ctrl-C, and would keep the lock forever.
            self.forward_signal(Signal::SIGTERM, Reach::All).await;
            self.output
                .warn("the command has exited but left processes running; terminating them");
        }
    }

    fn reason_to_terminate_job(&self, now: Moment) -> Option<(LossReason, String)> {
        let held = now.since(self.started_at);
        if let Some(reason) = self.lock_loss_reason() {
            Some((reason, format!("the lock was lost ({reason})")))
        } else if self.guard.validity() <= self.timing.validity_left_at_sigterm() {
            let message = "the lock cannot be renewed, and is about to expire";
            Some((LossReason::Deadline, message.to_owned()))
        } else if self
            .timing
            .max_hold
            .is_some_and(|max_hold| held >= max_hold)
        {
            Some((LossReason::MaxHold, "--max-hold has elapsed".to_owned()))
        } else {
            None
        }
    }

    /// Tells the watchdog that `redlock` is still running, and when to kill the job if no further
    /// heartbeat arrives.
    async fn send_heartbeat(&mut self) {
        let now = Moment::now();
        let validity = self.guard.validity();
        if !validity.is_zero() {
            self.lease_end = now.after(self.timing.usable_validity(validity));
        }
        let deadline = match self.shutdown {
            Some(shutdown) => shutdown.grace_end.min(self.lease_end),
            None => self.lease_end,
        };
        self.watchdog.send_order(Order::KillAt(deadline)).await;
        self.last_heartbeat_at = now;
    }

    async fn handle_signal(&mut self, received: ReceivedSignal) -> Result<(), FatalError> {
        let signal = received.signal;
        let reach = self.reach_for_signal(received);
        match SignalIntent::of(signal) {
            SignalIntent::End | SignalIntent::Custom => self.forward_signal(signal, reach).await,
            SignalIntent::Continue => self.watchdog.signal_job(signal, reach).await,
            SignalIntent::Stop => {
                self.suspend_job(signal, reach).await?;
                self.signals.suspend_own_process(signal);
            }
        }
        Ok(())
    }

    fn reach_for_signal(&self, received: ReceivedSignal) -> Reach {
        if received.is_from_terminal {
            Reach::OutsideCallersGroup
        } else if SignalIntent::of(received.signal) != SignalIntent::Custom {
            Reach::All
        } else if self.terminal.is_in_foreground() {
            Reach::Command
        } else {
            Reach::CommandsGroup
        }
    }

    async fn forward_signal(&mut self, signal: Signal, reach: Reach) {
        let reach = self.forwarding.record_and_choose_reach(signal, reach);
        self.watchdog.signal_job(signal, reach).await;
        if matches!(signal, Signal::SIGTERM | Signal::SIGHUP) {
            // Send SIGCONT too, as shells do, because a stopped process cannot handle the signal.
            self.watchdog.signal_job(Signal::SIGCONT, reach).await;
        }
    }

    /// Stops the job. The next heartbeat continues it.
    async fn suspend_job(&mut self, signal: Signal, reach: Reach) -> Result<(), FatalError> {
        self.watchdog
            .send_order(Order::Suspend(signal as i32, reach))
            .await;
        loop {
            match self.watchdog.next_report().await? {
                Report::Suspended => return Ok(()),
                // This ignores a report that the command has stopped, which our order has caused.
                report => self.handle_watchdog_report(report).await,
            }
        }
    }

    async fn on_command_stopped(&mut self, signal: i32) -> Result<(), FatalError> {
        let (Some(command), Ok(signal)) = (self.watchdog.command_pid(), Signal::try_from(signal))
        else {
            return Ok(());
        };
        match self.terminal.handle_command_stop(command, signal) {
            CommandStopReaction::Nothing => {}
            CommandStopReaction::Continue => {
                self.watchdog.signal_job(Signal::SIGCONT, Reach::All).await;
            }
            CommandStopReaction::StopOwnGroup => {
                self.suspend_job(signal, Reach::All).await?;
                stop_own_group(signal);
            }
        }
        Ok(())
    }

    async fn handle_watchdog_report(&mut self, report: Report) {
        match report {
            Report::Ended(exit) => self.on_command_ended(exit).await,
            Report::Forbidden(pid) => self.output.warn(&format!(
                "process {pid} of the command cannot be signalled, so it would outlive a lost \
                 lock; {SUDO_HINT}"
            )),
            Report::Killing { forbidden } => {
                self.survivors = forbidden.map_or(Survivors::Killed, Survivors::Forbidden);
                self.killed_at = Some(Instant::now());
                self.shutdown.get_or_insert(Shutdown {
                    reason: LossReason::Deadline,
                    grace_end: Moment::now(),
                });
            }
            Report::Gone => self.is_gone = true,
            Report::Started { .. }
            | Report::Refused(_)
            | Report::Stopped(_)
            | Report::Suspended => {}
        }
    }

    async fn on_command_ended(&mut self, exit: Exit) {
        self.exit = Some(exit);
        for (signal, reach) in self.forwarding.on_command_ended(exit) {
            self.forward_signal(signal, reach).await;
        }
        if let Some(command) = self.watchdog.command_pid()
            && self.terminal.take_back_from_command(command)
            && exit == Exit::Signal(Signal::SIGINT as i32)
        {
            // Pass SIGINT on to our own process group. The command had the terminal, so Ctrl-C
            // reached only the command, but it must end a calling script too.
            terminal::send_to_own_group(Signal::SIGINT);
        }
        if let Exit::Signal(signal) = self.forwarding.exit_for_redlock(exit)
            && let Ok(signal) = Signal::try_from(signal)
            && SignalIntent::of(signal) == SignalIntent::Custom
            && self.terminal.is_in_foreground()
        {
            // The command has died of a signal such as SIGUSR1, which we had forwarded to the
            // command alone. The signal was evidently meant to end the job, so send it to the rest
            // of the command's process group too.
            self.forward_signal(signal, Reach::CommandsGroup).await;
        }
        // Forward the signals that have arrived but are still unread. A signal to the whole process
        // group can end the command before this process reads its own copy.
        for received in self.signals.drain_terminating() {
            self.forward_signal(received.signal, self.reach_for_signal(received))
                .await;
        }
        self.terminate_rest_at =
            Some(Moment::now().after(self.timing.leftover_sigterm_delay_after_signal()));
    }

    /// Returns how the job ended, or `None` while the lock must still be held.
    fn job_end(&self) -> Option<JobEnd> {
        if let Some(Shutdown { reason, .. }) = self.shutdown {
            // The job is being ended. Keep the lock until all its processes are gone, even if one
            // survives SIGKILL. Give up on such a process only when the lease is over and SIGKILL
            // was sent more than `EXIT_TIMEOUT_AFTER_SIGKILL` ago.
            let has_given_up = !self.guard.is_valid()
                && self
                    .killed_at
                    .is_some_and(|at| at.elapsed() > EXIT_TIMEOUT_AFTER_SIGKILL);
            let survivors = if self.is_gone {
                Survivors::Nothing
            } else {
                self.survivors
            };
            return (self.is_gone || has_given_up).then_some(JobEnd::Lost { reason, survivors });
        }
        let exit = self
            .exit
            .filter(|exit| self.is_gone || self.forwarding.ended_by_itself(*exit));
        exit.map(|exit| JobEnd::Exited(self.forwarding.exit_for_redlock(exit)))
    }

    fn lock_loss_reason(&self) -> Option<LossReason> {
        self.guard.lost().now_or_never()
    }
}
