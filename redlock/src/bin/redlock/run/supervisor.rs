//! Supervises the job of `redlock run`: the command and all its descendants.
//!
//! ```text
//! redlock ── watchdog ── command ── descendants
//! ```
//!
//! **Processes.** `redlock` holds the lock and decides. The [watchdog](crate::run::watchdog) is the
//! parent of the command, and applies the decisions. It is outside the process group of `redlock`,
//! so it outlives a signal to that group. Each of the two kills the job if the other dies.
//!
//! **The process group and the terminal** belong to the caller. With a controlling terminal, the
//! command stays in the group of `redlock`, so the shell's job control, pipelines and Ctrl-C for a
//! calling script work as usual. Without one, the command gets a group of its own, so a signal to
//! the caller's group reaches it once. So does the command of a script in the background.
//! [`Terminal`] says how a command in another group can use the terminal.
//!
//! **The lock may end** when the command has ended by itself, or when the whole job is gone. It is
//! renewed until then. If renewals fail, the job is gone before the validity is.
//!
//! | event | the job |
//! |---|---|
//! | `redlock` gets a signal that it handles | gets the signal, and is awaited: [`Forwarding`] |
//! | a signal ends the command | is awaited; the rest of it gets SIGTERM after the grace period |
//! | the lease is about to end, or is lost; `--max-hold` | gets SIGTERM, then SIGKILL: [`Timing`] |
//! | `redlock` is stopped | is stopped too, and killed at the end of the validity |
//! | `redlock` dies, of whatever cause | is killed |

mod forwarding;
mod timing;

use std::fmt;
use std::time::Instant;

use futures_util::FutureExt as _;
use nix::sys::signal::Signal;
use redlock::{Guard, LossReason};
use tokio::time::{sleep, timeout};

use self::forwarding::Forwarding;
pub(crate) use self::timing::Timing;
use crate::options::Run;
use crate::output::{Failure, Output};
use crate::run::family::{KILLED, Reach};
use crate::run::signals::{Arrival, Meaning, Signals, stop_own_group};
use crate::run::terminal::{self, Reaction, Terminal};
use crate::run::watchdog::{Moment, Order, Report, SILENCE, Watchdog};
use crate::status::Exit;

const SUDO: &str = "use `sudo redlock run` instead of `sudo` inside the command";

/// How a job has ended.
pub(crate) enum Ending {
    /// `redlock` did not end it. The exit is a signal only if `redlock` got that signal too.
    Exited(Exit),
    /// `redlock` ended it, because the lock ends.
    Lost {
        reason: LossReason,
        remains: Remains,
    },
}

/// What is left of a job that `redlock` has ended.
#[derive(Clone, Copy)]
pub(crate) enum Remains {
    Nothing,
    /// Processes that got SIGKILL, but hang in the kernel.
    Killed,
    /// This process may not be signalled.
    Forbidden(i32),
}

impl fmt::Display for Remains {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => f.write_str("the command was terminated"),
            Self::Killed => f.write_str("the command was killed but has not exited yet"),
            Self::Forbidden(pid) => {
                write!(
                    f,
                    "process {pid} cannot be signalled, and keeps running without the lock; {SUDO}"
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
    timing: Timing,
    output: Output,
    started_at: Moment,
    /// When the watchdog was last told the deadline.
    beat_at: Moment,
    /// When the job must be gone for the lease. `None` after a sudden loss: it is too late for
    /// that.
    lease_end: Option<Moment>,
    forwarding: Forwarding,
    shutdown: Option<Shutdown>,
    /// How the command has ended.
    exit: Option<Exit>,
    /// When the processes that outlive the command get SIGTERM.
    rest_ends_at: Option<Moment>,
    /// When the watchdog began to kill the job.
    killed_at: Option<Instant>,
    /// What will be left if the job survives that.
    survivors: Remains,
    is_gone: bool,
}

/// The end of a job that `redlock` has begun.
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
            timing: Timing::of(options),
            output,
            started_at: now,
            beat_at: now,
            lease_end: Some(now),
            forwarding: Forwarding::new(options.signal),
            shutdown: None,
            exit: None,
            rest_ends_at: None,
            killed_at: None,
            survivors: Remains::Killed,
            is_gone: false,
        }
    }

    /// Starts the job, and returns when the lock may end.
    pub(crate) async fn run(mut self) -> Result<Ending, Failure> {
        let ending = self.supervise().await;
        self.watchdog.dismiss().await;
        if let Some(command) = self.watchdog.command() {
            self.terminal.take_back(command);
        }
        ending
    }

    // NOTE: never block in this loop. The watchdog kills the job if `redlock` does not extend its
    // deadline in time.
    async fn supervise(&mut self) -> Result<Ending, Failure> {
        // Renew the lease before the job starts, if a slow acquisition has left little of it.
        self.catch_up().await;
        if let Some(arrival) = self.signals.take_ending().first() {
            return Ok(Ending::Exited(Exit::Signal(arrival.signal as i32)));
        }
        // Send the watchdog its first deadline, which makes it start the job.
        self.beat().await;
        loop {
            if Moment::now().since(self.beat_at) > SILENCE {
                self.catch_up().await;
            }
            self.check_time().await;
            self.beat().await;
            tokio::select! {
                biased;
                report = self.watchdog.next() => match report? {
                    Report::Stopped(signal) => self.command_stopped(signal).await?,
                    report => self.handle(report).await,
                },
                arrival = self.signals.next() => self.receive(arrival).await?,
                () = self.guard.expiring(self.timing.lead()), if self.shutdown.is_none() => {}
                () = sleep(self.timing.beat()) => {}
            }
            if let Some(ending) = self.ending() {
                return Ok(ending);
            }
        }
    }

    /// Renews a lease that ran low while `redlock` was stopped or waiting. No renewal has failed
    /// then, so there is no reason yet to end the job.
    async fn catch_up(&self) {
        let validity = self.guard.validity();
        if self.shutdown.is_none() && self.timing.is_renewal_late(validity) {
            // Ignore the result. If the renewal fails, `check_time` sees the low validity and ends
            // the job.
            let _ = timeout(validity / 2, self.guard.extend(self.timing.ttl)).await;
        }
    }

    /// Sends SIGTERM to the job if its time has come.
    async fn check_time(&mut self) {
        if self.shutdown.is_some() {
            return;
        }
        let now = Moment::now();
        if let Some((reason, message)) = self.reason_to_end(now) {
            self.shutdown = Some(Shutdown {
                reason,
                grace_end: now.after(self.timing.grace),
            });
            if !self.timing.grace.is_zero() {
                self.forward(Signal::SIGTERM, Reach::All).await;
            }
            self.output
                .warn(&format!("{message}; terminating the command"));
        } else if self.rest_ends_at.is_some_and(|at| at <= now)
            && !self.forwarding.has_forwarded(Signal::SIGTERM)
        {
            // Send SIGTERM to the processes that have outlived the command. The background
            // processes of a script ignore Ctrl-C, and would keep the lock forever.
            self.forward(Signal::SIGTERM, Reach::All).await;
            self.output
                .warn("the command has exited but left processes running; terminating them");
        }
    }

    fn reason_to_end(&self, now: Moment) -> Option<(LossReason, String)> {
        let held = now.since(self.started_at);
        if let Some(reason) = self.loss() {
            Some((reason, format!("the lock was lost ({reason})")))
        } else if self.guard.validity() <= self.timing.lead() {
            let message = "the lock cannot be renewed, and is about to expire";
            Some((LossReason::Deadline, message.to_owned()))
        } else if self.timing.max_hold.is_some_and(|most| held >= most) {
            Some((LossReason::MaxHold, "--max-hold has elapsed".to_owned()))
        } else {
            None
        }
    }

    /// Tells the watchdog that `redlock` runs, and when to kill the job unless it hears more.
    async fn beat(&mut self) {
        let now = Moment::now();
        let validity = self.guard.validity();
        let was_foreseen = self
            .shutdown
            .is_some_and(|shutdown| shutdown.reason == LossReason::Deadline);
        if !validity.is_zero() {
            self.lease_end = Some(now.after(self.timing.usable(validity)));
        } else if self.loss() == Some(LossReason::Quorum) && !was_foreseen {
            self.lease_end = None;
        }
        let grace_end = self.shutdown.map(|shutdown| shutdown.grace_end);
        if let Some(deadline) = self.lease_end.into_iter().chain(grace_end).min() {
            self.watchdog.order(Order::KillAt(deadline)).await;
        }
        self.beat_at = now;
    }

    async fn receive(&mut self, arrival: Arrival) -> Result<(), Failure> {
        let signal = arrival.signal;
        let reach = self.reach(arrival);
        match Meaning::of(signal) {
            Meaning::End | Meaning::Custom => self.forward(signal, reach).await,
            Meaning::Continue => self.watchdog.signal(signal, reach).await,
            Meaning::Stop => {
                self.suspend_job(signal, reach).await?;
                self.signals.stop(signal);
            }
        }
        Ok(())
    }

    fn reach(&self, arrival: Arrival) -> Reach {
        if arrival.is_from_terminal {
            Reach::OutsideCallersGroup
        } else if Meaning::of(arrival.signal) != Meaning::Custom {
            Reach::All
        } else if self.terminal.is_ours() {
            Reach::Command
        } else {
            Reach::CommandsGroup
        }
    }

    async fn forward(&mut self, signal: Signal, reach: Reach) {
        let reach = self.forwarding.forward(signal, reach);
        self.watchdog.signal(signal, reach).await;
        if matches!(signal, Signal::SIGTERM | Signal::SIGHUP) {
            // Send SIGCONT too, as shells do, because a stopped process cannot handle the signal.
            self.watchdog.signal(Signal::SIGCONT, reach).await;
        }
    }

    /// Stops the job. The next beat continues it.
    async fn suspend_job(&mut self, signal: Signal, reach: Reach) -> Result<(), Failure> {
        self.watchdog
            .order(Order::Suspend(signal as i32, reach))
            .await;
        loop {
            match self.watchdog.next().await? {
                Report::Suspended => return Ok(()),
                // This ignores a report that the command has stopped, which our order has caused.
                report => self.handle(report).await,
            }
        }
    }

    async fn command_stopped(&mut self, signal: i32) -> Result<(), Failure> {
        let (Some(command), Ok(signal)) = (self.watchdog.command(), Signal::try_from(signal))
        else {
            return Ok(());
        };
        match self.terminal.serve(command, signal) {
            Reaction::Nothing => {}
            Reaction::Continue => self.watchdog.signal(Signal::SIGCONT, Reach::All).await,
            Reaction::StopOwnGroup => {
                self.suspend_job(signal, Reach::All).await?;
                stop_own_group(signal);
            }
        }
        Ok(())
    }

    async fn handle(&mut self, report: Report) {
        match report {
            Report::Ended(exit) => self.command_ended(exit).await,
            Report::Forbidden(pid) => self.output.warn(&format!(
                "process {pid} of the command cannot be signalled, so it would outlive a lost lock; {SUDO}"
            )),
            Report::Killing { forbidden } => {
                self.survivors = forbidden.map_or(Remains::Killed, Remains::Forbidden);
                self.killed_at = Some(Instant::now());
                self.shutdown.get_or_insert(Shutdown {
                    reason: LossReason::Deadline,
                    grace_end: Moment::now(),
                });
            }
            Report::Gone => self.is_gone = true,
            Report::Started { .. } | Report::Refused(_) | Report::Stopped(_) | Report::Suspended => {}
        }
    }

    async fn command_ended(&mut self, exit: Exit) {
        self.exit = Some(exit);
        for (signal, reach) in self.forwarding.command_ended(exit) {
            self.forward(signal, reach).await;
        }
        if let Some(command) = self.watchdog.command()
            && self.terminal.take_back(command)
            && exit == Exit::Signal(Signal::SIGINT as i32)
        {
            // Pass SIGINT on to our own process group. The command had the terminal, so Ctrl-C
            // reached only the command, but it must end a calling script too.
            terminal::send_to_own_group(Signal::SIGINT);
        }
        if let Exit::Signal(signal) = self.forwarding.own_exit(exit)
            && let Ok(signal) = Signal::try_from(signal)
            && Meaning::of(signal) == Meaning::Custom
            && self.terminal.is_ours()
        {
            // The command has died of a signal such as SIGUSR1, which we had forwarded to the
            // command alone. The signal was evidently meant to end the job, so send it to the rest
            // of the command's process group too.
            self.forward(signal, Reach::CommandsGroup).await;
        }
        // Forward the signals that have arrived but are still unread. A signal to the whole process
        // group can end the command before this process reads its own copy.
        for arrival in self.signals.take_ending() {
            self.forward(arrival.signal, self.reach(arrival)).await;
        }
        self.rest_ends_at = Some(Moment::now().after(self.timing.linger()));
    }

    /// Returns the ending, once the lock may end.
    fn ending(&self) -> Option<Ending> {
        if let Some(Shutdown { reason, .. }) = self.shutdown {
            // The job is being ended. Keep the lock until all its processes are gone, even if one
            // survives SIGKILL. Give up on such a process only when the lease is over and SIGKILL
            // was sent more than `KILLED` ago.
            let is_hopeless =
                !self.guard.is_valid() && self.killed_at.is_some_and(|at| at.elapsed() > KILLED);
            let remains = if self.is_gone {
                Remains::Nothing
            } else {
                self.survivors
            };
            return (self.is_gone || is_hopeless).then_some(Ending::Lost { reason, remains });
        }
        let exit = self
            .exit
            .filter(|exit| self.is_gone || self.forwarding.ended_by_itself(*exit));
        exit.map(|exit| Ending::Exited(self.forwarding.own_exit(exit)))
    }

    fn loss(&self) -> Option<LossReason> {
        self.guard.lost().now_or_never()
    }
}
