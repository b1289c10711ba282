//! Supervises the job of `redlock run`: the command and all its descendants.
//!
//! ```text
//! redlock ── watchdog ── command ── descendants
//! ```
//!
//! **Processes.** `redlock` holds the lock and decides. The [watchdog](crate::run::watchdog) is the
//! parent of the command, and carries the decisions out. It is outside the process group of
//! `redlock`, so it outlives a signal to that group. Each of the two kills the job if the other
//! dies.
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
//! | `redlock` gets a signal that it handles | gets the signal, and is awaited |
//! | a signal ends the command | is awaited; the rest of it gets SIGTERM after the grace period |
//! | the lease is about to end, or is lost; `--max-hold` | gets SIGTERM, then SIGKILL: [`Timing`] |
//! | `redlock` is stopped | is stopped too, and killed at the end of the validity |
//! | `redlock` dies, of whatever cause | is killed |

mod timing;

use std::thread::JoinHandle;
use std::time::Instant;

use futures_util::FutureExt as _;
use nix::sys::signal::Signal;
use redlock::{Guard, LossReason};
use tokio::time::{sleep, timeout};

pub(crate) use self::timing::Timing;
use crate::output::{Failure, Output};
use crate::run::family::{KILLED, Reach};
use crate::run::signals::{Arrival, Meaning, Signals};
use crate::run::terminal::{self, Terminal};
use crate::run::watchdog::{Moment, Order, Report, SILENCE, Watchdog};
use crate::status::Exit;

/// How a job has ended.
pub(crate) enum Outcome {
    /// `redlock` did not end it. The exit is a signal only if `redlock` got that signal too.
    Ended(Exit),
    /// `redlock` ended it, because the lock ends.
    Lost { reason: LossReason, is_gone: bool },
}

/// Runs a job for as long as a lock is held.
pub(crate) struct Supervisor<'a> {
    guard: &'a Guard,
    signals: &'a mut Signals,
    watchdog: Watchdog,
    terminal: Terminal,
    timing: Timing,
    output: Output,
    /// The threads that print warnings.
    warnings: Vec<JoinHandle<()>>,
    started_at: Moment,
    /// When the watchdog was last told the deadline.
    beat_at: Moment,
    /// When the job must be gone for the lease. `None` after a sudden loss: it is too late for
    /// that.
    lease_end: Option<Moment>,
    /// The signals that were passed on to the job.
    passed: Vec<Signal>,
    shutdown: Option<Shutdown>,
    /// How the command has ended.
    exit: Option<Exit>,
    /// When the processes that outlive the command get SIGTERM.
    rest_ends_at: Option<Moment>,
    /// When the watchdog began to kill the job.
    killed_at: Option<Instant>,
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
        watchdog: Watchdog,
        timing: Timing,
        output: Output,
    ) -> Self {
        let now = Moment::now();
        Self {
            guard,
            signals,
            watchdog,
            terminal: Terminal::open(),
            timing,
            output,
            warnings: Vec::new(),
            started_at: now,
            beat_at: now,
            lease_end: Some(now),
            passed: Vec::new(),
            shutdown: None,
            exit: None,
            rest_ends_at: None,
            killed_at: None,
            is_gone: false,
        }
    }

    /// Starts the job, and returns when the lock may end.
    pub(crate) async fn run(mut self) -> Result<Outcome, Failure> {
        let outcome = self.attend().await;
        self.watchdog.dismiss().await;
        if let Some(command) = self.watchdog.command() {
            self.terminal.take_back(command);
        }
        for warning in self.warnings {
            let _ = warning.join();
        }
        outcome
    }

    // NOTE: nothing in this loop may block, because the watchdog kills the job of a silent redlock.
    async fn attend(&mut self) -> Result<Outcome, Failure> {
        // A slow acquisition may have left little of the lease.
        self.catch_up().await;
        if let Some(arrival) = self.signals.take_ending().first() {
            return Ok(Outcome::Ended(Exit::Signal(arrival.signal as i32)));
        }
        // The first beat starts the job.
        self.beat().await;
        loop {
            if Moment::now().since(self.beat_at) > SILENCE {
                self.catch_up().await;
            }
            self.check_time().await;
            self.beat().await;
            tokio::select! {
                biased;
                report = self.watchdog.next() => self.note(report?).await,
                arrival = self.signals.next() => self.receive(arrival).await?,
                () = self.guard.expiring(self.timing.lead()), if self.shutdown.is_none() => {}
                () = sleep(self.timing.beat()) => {}
            }
            if let Some(outcome) = self.outcome() {
                return Ok(outcome);
            }
        }
    }

    /// Renews a lease that ran low while `redlock` was stopped or waiting. No renewal has failed
    /// then, so there is no reason yet to end the job.
    async fn catch_up(&self) {
        let validity = self.guard.validity();
        if self.shutdown.is_none() && self.timing.is_renewal_late(validity) {
            // If this fails, the validity shows it.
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
                self.pass(Signal::SIGTERM, Reach::All).await;
            }
            self.warn(format!("{message}; ending the command"));
        } else if self.rest_ends_at.is_some_and(|at| at <= now)
            && !self.passed.contains(&Signal::SIGTERM)
        {
            // The background processes of a script ignore Ctrl-C, and would keep the lock for ever.
            self.pass(Signal::SIGTERM, Reach::All).await;
            self.warn("processes of the command have outlived it; ending them".to_owned());
        }
    }

    fn reason_to_end(&self, now: Moment) -> Option<(LossReason, String)> {
        let held = now.since(self.started_at);
        if let Some(reason) = self.loss() {
            Some((reason, format!("the lock was lost ({reason})")))
        } else if self.guard.validity() <= self.timing.lead() {
            let message = "the lock cannot be renewed, and is about to end";
            Some((LossReason::Deadline, message.to_owned()))
        } else if self.timing.max_hold.is_some_and(|most| held >= most) {
            Some((LossReason::MaxHold, "--max-hold is over".to_owned()))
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
        let (signal, reach) = (arrival.signal, self.reach(arrival));
        match Meaning::of(signal) {
            Meaning::End | Meaning::Custom => self.pass(signal, reach).await,
            Meaning::Continue => self.watchdog.signal(signal, reach).await,
            Meaning::Stop => return self.suspend(signal, reach).await,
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

    async fn pass(&mut self, signal: Signal, reach: Reach) {
        if !self.passed.contains(&signal) {
            self.passed.push(signal);
        }
        self.watchdog.signal(signal, reach).await;
        if matches!(signal, Signal::SIGTERM | Signal::SIGHUP) {
            // A stopped process must continue before it can end. Shells do the same.
            self.watchdog.signal(Signal::SIGCONT, reach).await;
        }
    }

    /// Stops the job, and then this process. The next beat continues the job.
    async fn suspend(&mut self, signal: Signal, reach: Reach) -> Result<(), Failure> {
        self.watchdog
            .order(Order::Suspend(signal as i32, reach))
            .await;
        loop {
            match self.watchdog.next().await? {
                Report::Suspended => break,
                // This is the effect of the order, and no request for the terminal.
                Report::Stopped(_) => {}
                report => self.note(report).await,
            }
        }
        self.signals.stop(signal);
        Ok(())
    }

    async fn note(&mut self, report: Report) {
        match report {
            Report::Stopped(signal) => {
                if let Some(command) = self.watchdog.command()
                    && let Ok(signal) = Signal::try_from(signal)
                    && self.terminal.serve(command, signal)
                {
                    self.watchdog.signal(Signal::SIGCONT, Reach::All).await;
                }
            }
            Report::Ended(exit) => self.command_ended(exit).await,
            Report::Killing => {
                self.killed_at = Some(Instant::now());
                self.shutdown.get_or_insert(Shutdown {
                    reason: LossReason::Deadline,
                    grace_end: Moment::now(),
                });
            }
            Report::Gone => self.is_gone = true,
            Report::Started { .. } | Report::Refused(_) | Report::Suspended => {}
        }
    }

    async fn command_ended(&mut self, exit: Exit) {
        self.exit = Some(exit);
        if let Some(command) = self.watchdog.command()
            && self.terminal.take_back(command)
            && exit == Exit::Signal(Signal::SIGINT as i32)
        {
            // Ctrl-C went to the command alone, but must end a calling script too.
            terminal::send_to_own_group(Signal::SIGINT);
        }
        if let Exit::Signal(signal) = own_exit(exit, &self.passed)
            && let Ok(signal) = Signal::try_from(signal)
            && Meaning::of(signal) == Meaning::Custom
            && self.terminal.is_ours()
        {
            // The signal went to the command alone, and has turned out to end the job.
            self.pass(signal, Reach::CommandsGroup).await;
        }
        // A signal to the whole group may end the command before this process has read its own.
        for arrival in self.signals.take_ending() {
            self.pass(arrival.signal, self.reach(arrival)).await;
        }
        self.rest_ends_at = Some(Moment::now().after(self.timing.linger()));
    }

    /// Returns the outcome, once the lock may end.
    fn outcome(&self) -> Option<Outcome> {
        if let Some(Shutdown { reason, .. }) = self.shutdown {
            // A process that survives SIGKILL keeps the lock, for as long as there is one.
            let is_hopeless =
                !self.guard.is_valid() && self.killed_at.is_some_and(|at| at.elapsed() > KILLED);
            let is_gone = self.is_gone;
            return (is_gone || is_hopeless).then_some(Outcome::Lost { reason, is_gone });
        }
        let exit = self
            .exit
            .filter(|exit| self.is_gone || ended_by_itself(*exit, &self.passed));
        exit.map(|exit| Outcome::Ended(own_exit(exit, &self.passed)))
    }

    fn loss(&self) -> Option<LossReason> {
        self.guard.lost().now_or_never()
    }

    /// Prints a warning on another thread, because standard error may be a full pipe.
    fn warn(&mut self, message: String) {
        let output = self.output;
        // If no thread can be started, only the warning is missing.
        let thread = std::thread::Builder::new().spawn(move || output.warn(&message));
        self.warnings.extend(thread);
    }
}

/// Whether no signal had a part in the end of the command. Its background processes then go on.
fn ended_by_itself(exit: Exit, passed: &[Signal]) -> bool {
    match exit {
        Exit::Signal(_) => false,
        // A command that succeeds after USR1 has taken it for something else than a request to end.
        Exit::Status(0) => passed
            .iter()
            .all(|signal| Meaning::of(*signal) == Meaning::Custom),
        Exit::Status(_) => passed.is_empty(),
    }
}

/// Returns how `redlock` ends. It dies of a signal that it got and that ended the command, because
/// a calling shell goes on after Ctrl-C otherwise.
fn own_exit(exit: Exit, passed: &[Signal]) -> Exit {
    if passed.iter().any(|got| exit == Exit::Signal(*got as i32)) {
        exit
    } else {
        Exit::Status(exit.status())
    }
}
