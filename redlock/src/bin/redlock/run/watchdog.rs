//! The watchdog: a second process of this program, which starts the job and ends it.
//!
//! `redlock` can do nothing once it is killed or stopped, so it gives the watchdog a deadline, and
//! extends it with each heartbeat. While `redlock` is stopped, the watchdog stops the job too. It
//! kills the job when the deadline passes, or when the link to `redlock` closes.

mod handle;
mod link;

use std::ffi::OsString;
use std::io;
use std::os::fd::{AsFd as _, RawFd};
use std::time::Duration;

use nix::sys::signal::{SigSet, Signal};
use nix::unistd::{Pid, getpgrp, getppid, setpgid};
use rustix::process::geteuid;
use tokio::signal::unix::{self, SignalKind};
use tokio::time::sleep;

pub(crate) use self::handle::Watchdog;
use self::link::Link;
pub(crate) use self::link::{Moment, Order, Report};
use crate::run::child;
use crate::run::process_tree::{ChildEvent, ProcessTree, Reach};
use crate::run::signals::Signals;
use crate::run::terminal::Terminal;

/// The first argument of a watchdog process. The second is the file descriptor of the job's
/// standard input.
pub(crate) const WATCHDOG_FLAG: &str = "--internal-watchdog";
/// The longest time between two messages from `redlock` while it is running.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
/// If no heartbeat arrives for this long, `redlock` may have been stopped.
pub(crate) const HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(100);
/// How long a job gets to handle Ctrl-Z before we force it to stop. An editor, for example,
/// restores the terminal first.
const VOLUNTARY_SUSPEND_TIMEOUT: Duration = Duration::from_millis(250);
/// How often to scan the job for changes that the system does not signal to us.
const JOB_SCAN_INTERVAL: Duration = Duration::from_millis(500);
/// How often to check whether a job that is being suspended has stopped.
const SUSPENDING_JOB_POLL_INTERVAL: Duration = Duration::from_millis(10);
const MIN_PERMISSION_CHECK_INTERVAL: Duration = Duration::from_millis(250);
const MAX_PERMISSION_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// A check scans every process on the host, so the interval between checks is this many times as
/// long as the last check took.
const PERMISSION_CHECK_INTERVAL_TO_COST_RATIO: u32 = 200;

/// Runs this process as the watchdog. Its standard input is the link to `redlock`.
pub(crate) async fn serve(input: RawFd) -> io::Result<()> {
    // Block every signal except SIGCHLD. A service manager signals all processes of a service, and
    // the watchdog must outlive the job.
    let mut blocked = SigSet::all();
    blocked.remove(Signal::SIGCHLD);
    blocked.thread_set_mask()?;
    // Rename this process, so that `killall redlock` does not kill the watchdog.
    #[cfg(target_os = "linux")]
    nix::sys::prctl::set_name(crate::run::process_tree::WATCHDOG_NAME)?;
    let children = unix::signal(SignalKind::child())?;
    let mut link = Link::new(io::stdin().as_fd().try_clone_to_owned()?.into())?;
    let redlock = getppid();
    let mut processes = ProcessTree::new();
    let Some(Order::Prepare(command)) = link.receive().await else {
        return Ok(());
    };
    let Some(Order::KillAt(deadline)) = link.receive().await else {
        return Ok(());
    };
    if Moment::now() >= deadline {
        link.send(&Report::Killing { forbidden: None }).await;
        link.send(&Report::Gone).await;
        return Ok(());
    }
    let terminal = Terminal::open();
    let report = start_command(&mut processes, &terminal, input, &command);
    link.send(&report).await;
    if let Report::Started { .. } = report {
        let now = Moment::now();
        let watcher = JobWatcher {
            link,
            processes,
            terminal,
            redlock,
            deadline,
            last_order_at: now,
            scanned_at: now,
            permission: SignalPermissionCheck::new(now),
            state: JobState::Running,
        };
        watcher.run(children).await;
    }
    Ok(())
}

/// Leaves the process group of `redlock`, and starts the command.
fn start_command(
    processes: &mut ProcessTree,
    terminal: &Terminal,
    input: RawFd,
    command: &[OsString],
) -> Report {
    let callers_group = getpgrp();
    // Let the command join the process group of `redlock` only if there is a terminal, and that
    // group is in the foreground or `redlock` leads it. A background group may also contain the
    // script that has called `redlock`, and `kill 0` in the job would end that script.
    let may_share =
        terminal.is_in_foreground() || (terminal.exists() && callers_group == getppid());
    // Give the command its own group in two more cases. If processes cannot be listed, a separate
    // group is the only way to signal the job without signalling the caller. And a group from
    // outside our PID namespace has the id 0, so the command cannot join it.
    let has_own_group =
        !may_share || !processes.can_list_processes() || callers_group.as_raw() == 0;
    let _ = setpgid(Pid::this(), Pid::this());
    let early = Signals::listen().map(|mut signals| signals.drain_terminating());
    let group = (!has_own_group).then_some(callers_group);
    let command = match child::start(command, input, group) {
        Ok(command) => command,
        Err(error) => return Report::Refused(error as i32),
    };
    processes.track_command(command, has_own_group);
    if !has_own_group {
        // Pass on the terminal's signals that arrived before the command started. `redlock` does
        // not forward them, because it assumes that the terminal has sent them to the command too.
        for received in early
            .iter()
            .flatten()
            .filter(|received| received.is_from_terminal)
        {
            processes.signal(received.signal, Reach::All);
        }
    }
    Report::Started {
        command: command.as_raw(),
        has_own_group,
    }
}

/// The watchdog of a job that has started.
struct JobWatcher {
    link: Link<Report, Order>,
    processes: ProcessTree,
    terminal: Terminal,
    redlock: Pid,
    /// When to kill the job.
    deadline: Moment,
    /// When `redlock` last gave an order.
    last_order_at: Moment,
    scanned_at: Moment,
    permission: SignalPermissionCheck,
    state: JobState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum JobState {
    Running,
    /// The job is stopped, because `redlock` is stopped.
    Frozen,
    Killed,
    Gone,
}

impl JobWatcher {
    async fn run(mut self, mut children: unix::Signal) {
        loop {
            let pause = match self.state {
                JobState::Running | JobState::Frozen => {
                    self.deadline.since(Moment::now()).min(HEARTBEAT_INTERVAL)
                }
                JobState::Killed => HEARTBEAT_INTERVAL,
                JobState::Gone => Duration::MAX,
            };
            tokio::select! {
                biased;
                order = self.link.receive() => match order {
                    Some(Order::Leave) => return,
                    Some(order) => self.apply_order(order).await,
                    None => return self.processes.kill_and_wait().await,
                },
                _ = children.recv() => {}
                () = sleep(pause) => {}
            }
            // Read all waiting orders from `redlock` before checking the deadline at which the job
            // is killed, because one of the orders may postpone that deadline.
            if self.state != JobState::Gone && !self.link.has_buffered_message() {
                self.kill_or_freeze_if_due().await;
                self.report_changes().await;
                self.report_unsignalable_process().await;
            }
        }
    }

    async fn report_unsignalable_process(&mut self) {
        let now = Moment::now();
        // Look for a process of the job that we may not signal. Skip this if the deadline for
        // killing the job is near, because the process scan is slow and must not delay SIGKILL.
        if self.state == JobState::Running
            && self.deadline.since(now) > HEARTBEAT_TIMEOUT
            && let Some(pid) = self
                .permission
                .find_unsignalable_if_due(&mut self.processes, now)
        {
            self.link.send(&Report::Forbidden(pid.as_raw())).await;
        }
    }

    async fn apply_order(&mut self, order: Order) {
        self.last_order_at = Moment::now();
        let is_alive = matches!(self.state, JobState::Running | JobState::Frozen);
        match order {
            Order::KillAt(deadline) => {
                self.deadline = deadline;
                if self.state == JobState::Frozen && self.last_order_at < deadline {
                    self.state = JobState::Running;
                    self.processes.signal(Signal::SIGCONT, Reach::All);
                }
            }
            Order::Signal(signal, reach) => {
                if let Ok(signal) = Signal::try_from(signal)
                    && is_alive
                    && (signal != Signal::SIGCONT || self.last_order_at < self.deadline)
                {
                    self.processes.signal(signal, reach);
                }
            }
            Order::Suspend(signal, reach) => {
                if let Ok(signal) = Signal::try_from(signal)
                    && is_alive
                {
                    self.suspend(signal, reach).await;
                }
                self.link.send(&Report::Suspended).await;
            }
            Order::Prepare(_) | Order::Leave => {}
        }
    }

    async fn suspend(&mut self, signal: Signal, reach: Reach) {
        self.processes.signal(signal, reach);
        let limit = self
            .deadline
            .min(Moment::now().after(VOLUNTARY_SUSPEND_TIMEOUT));
        while Moment::now() < limit && !self.processes.is_stopped() {
            sleep(SUSPENDING_JOB_POLL_INTERVAL).await;
        }
        self.freeze();
        self.report_changes().await;
    }

    fn freeze(&mut self) {
        self.state = JobState::Frozen;
        self.scanned_at = Moment::now();
        self.processes.freeze();
    }

    /// Kills the job if the deadline has passed, and keeps the job stopped while `redlock` is
    /// stopped.
    async fn kill_or_freeze_if_due(&mut self) {
        let now = Moment::now();
        if self.state == JobState::Killed {
            // Kill again, because a process may have started a child just before it died.
            self.processes.kill();
        } else if now >= self.deadline {
            self.processes.kill();
            self.state = JobState::Killed;
            let forbidden = self.processes.find_unsignalable_process().map(Pid::as_raw);
            self.link.send(&Report::Killing { forbidden }).await;
        } else if now.since(self.last_order_at) > HEARTBEAT_TIMEOUT
            // Freeze the job while `redlock` is stopped and cannot renew the lease. Repeat that
            // from time to time, because another process may have continued the job.
            && (self.state == JobState::Running || now.since(self.scanned_at) > JOB_SCAN_INTERVAL)
            && self.processes.is_process_stopped(self.redlock)
        {
            self.freeze();
        }
    }

    /// Tells `redlock` what has happened to the job.
    async fn report_changes(&mut self) {
        for change in self.processes.reap() {
            let report = match change {
                ChildEvent::Ended(exit) => Report::Ended(exit),
                ChildEvent::Stopped(signal) if self.state == JobState::Running => {
                    Report::Stopped(signal)
                }
                ChildEvent::Stopped(_) => continue,
            };
            self.link.send(&report).await;
        }
        let now = Moment::now();
        if self.processes.have_all_exited() {
            self.state = JobState::Gone;
            self.link.send(&Report::Gone).await;
        } else if self.state == JobState::Running && now.since(self.scanned_at) > JOB_SCAN_INTERVAL
        {
            self.scanned_at = now;
            self.processes.remember_members_unless_adopting();
            // Report that the job waits for the terminal only if `redlock` is in the foreground.
            // `command_group_waits_for_terminal` is a guess. In the background `redlock` reacts to
            // the report by stopping, so a wrong guess would stop a healthy job.
            if self.terminal.is_in_foreground() && self.processes.command_group_waits_for_terminal()
            {
                let report = Report::Stopped(Signal::SIGTTIN as i32);
                self.link.send(&report).await;
            }
        }
    }
}

/// Periodically looks for a process of the job that the watchdog may not signal, such as one
/// started by `sudo`. Stops once it has found one.
struct SignalPermissionCheck {
    due: Option<Moment>,
}

impl SignalPermissionCheck {
    fn new(now: Moment) -> Self {
        let due = (!geteuid().is_root()).then(|| now.after(MIN_PERMISSION_CHECK_INTERVAL));
        Self { due }
    }

    /// Runs a check if one is due, and returns the process that it found, if any.
    fn find_unsignalable_if_due(
        &mut self,
        processes: &mut ProcessTree,
        now: Moment,
    ) -> Option<Pid> {
        self.due.take_if(|due| *due <= now)?;
        let found = processes.find_unsignalable_process();
        let interval = Moment::now()
            .since(now)
            .saturating_mul(PERMISSION_CHECK_INTERVAL_TO_COST_RATIO);
        let interval = interval.clamp(MIN_PERMISSION_CHECK_INTERVAL, MAX_PERMISSION_CHECK_INTERVAL);
        self.due = found.is_none().then(|| now.after(interval));
        found
    }
}
