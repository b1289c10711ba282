//! Finds, signals and reaps the processes of a job.
//!
//! If `/proc` is available, this process adopts the job's orphans (`PR_SET_CHILD_SUBREAPER`), so it
//! can find every descendant by following parent ids. If only `ps` is available, as on macOS, it
//! recognises orphans by their process group, or from an earlier scan. With neither, it treats the
//! command's process group as the job.

mod table;

use std::collections::BTreeSet;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid, getpgrp, getpid, getppid, getsid};
use rustix::process::{WaitOptions, wait};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

pub(crate) use self::table::WATCHDOG_NAME;
use self::table::{Process, ProcessListSource, ProcessState};
use crate::status::Exit;

/// How long to wait for processes to exit after SIGKILL. One that survives longer is stuck in the
/// kernel, or belongs to another user.
pub(crate) const EXIT_TIMEOUT_AFTER_SIGKILL: Duration = Duration::from_secs(5);
/// How often to check whether killed processes have ended.
const KILLED_PROCESS_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How many times to scan for processes that were started while we were stopping their parents.
const MAX_FREEZE_PASSES: usize = 8;

/// Which processes of a job get a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Reach {
    All,
    /// The processes outside the caller's process group, which a signal from the terminal did not
    /// reach.
    OutsideCallersGroup,
    /// The processes that are still in the command's process group.
    CommandsGroup,
    /// The command alone.
    Command,
    /// Only the command, and only if it is outside the caller's process group, so that a signal
    /// from the terminal did not reach it.
    CommandOutsideCallersGroup,
}

/// What has happened to a child process.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ChildEvent {
    Ended(Exit),
    Stopped(i32),
}

/// The children that have exited or stopped since the last check, and whether any children remain.
pub(crate) struct ReapedChildren {
    pub(crate) changes: Vec<(Pid, ChildEvent)>,
    pub(crate) any_left: bool,
}

/// The command and its descendants.
pub(crate) struct ProcessTree {
    source: Option<ProcessListSource>,
    /// Whether orphans become children of this process.
    adopts_orphans: bool,
    /// The process group of `redlock`, which may also contain the caller's processes.
    callers_group: Pid,
    /// Whether `callers_group` was created for `redlock`, in which case any orphans in it belong
    /// to the job.
    is_group_ours: bool,
    /// The command, until it has ended.
    command: Option<Pid>,
    /// The process group that was created for the command. It is cleared once the group is empty,
    /// because its id may then be reused.
    own_group: Option<Pid>,
    /// The processes found by the last scan, with parents before their children.
    members: Vec<Process>,
    has_children: bool,
}

impl ProcessTree {
    /// Prepares this process to be an ancestor of a job.
    pub(crate) fn new() -> Self {
        let source = ProcessListSource::detect();
        Self {
            source,
            // Become the parent of the job's orphaned processes, unless `ps` lists the processes.
            // Systems other than Linux use `ps` and cannot adopt orphans. Tying the two together
            // lets a test on Linux run the same code as those systems.
            adopts_orphans: source != Some(ProcessListSource::Ps) && enable_orphan_adoption(),
            callers_group: getpgrp(),
            is_group_ours: getpgrp() == getppid(),
            command: None,
            own_group: None,
            members: Vec::new(),
            has_children: true,
        }
    }

    /// Whether this system can list its processes.
    pub(crate) fn can_list_processes(&self) -> bool {
        self.source.is_some()
    }

    /// Records that the command has started.
    pub(crate) fn track_command(&mut self, command: Pid, has_own_group: bool) {
        self.command = Some(command);
        self.own_group = has_own_group.then_some(command);
    }

    /// Sends `signal` once to each process that `reach` selects. Errors are ignored, because the
    /// process has either exited already, or will be waited for.
    pub(crate) fn signal(&mut self, signal: Signal, reach: Reach) {
        if matches!(reach, Reach::Command | Reach::CommandOutsideCallersGroup) {
            let is_reached = |command: &Pid| {
                reach == Reach::Command || getpgid(Some(*command)) != Ok(self.callers_group)
            };
            if let Some(command) = self.command.filter(is_reached) {
                let _ = kill(command, signal);
            }
            return;
        }
        // List the processes before sending the signal, so that processes which a signal handler
        // starts do not get it.
        self.try_refresh_members();
        let nested = members_signaled_by_nested_run(&self.members, signal);
        let has_nested = |group: &Pid| nested.iter().any(|member| member.group == *group);
        let whole_group = self.own_group.filter(|group| !has_nested(group));
        if let Some(group) = whole_group {
            let _ = killpg(group, signal);
        }
        for member in &self.members {
            let gets_it_anyway = Some(member.group) == whole_group || nested.contains(member);
            if !gets_it_anyway && self.is_recipient(reach, member) {
                let _ = kill(member.pid, signal);
            }
        }
    }

    fn is_recipient(&self, reach: Reach, member: &Process) -> bool {
        match reach {
            _ if Some(member.group) == self.own_group => true,
            Reach::All => true,
            Reach::Command | Reach::CommandOutsideCallersGroup => false,
            Reach::OutsideCallersGroup => member.group != self.callers_group,
            Reach::CommandsGroup => {
                member.group == self.callers_group || Some(member.group) == self.command
            }
        }
    }

    /// Returns a process that this one may not signal, because it belongs to another user.
    pub(crate) fn find_unsignalable_process(&mut self) -> Option<Pid> {
        self.try_refresh_members();
        let alive = self
            .members
            .iter()
            .filter(|member| member.state != ProcessState::Dead);
        // Check the command even if the scan has missed it, because `/proc` may hide the processes
        // of other users.
        let mut pids = alive.map(|member| member.pid).chain(self.command);
        pids.find(|pid| kill(*pid, None) == Err(Errno::EPERM))
    }

    /// Stops every process.
    pub(crate) fn freeze(&mut self) {
        let mut stopped = BTreeSet::new();
        for _ in 0..MAX_FREEZE_PASSES {
            self.signal(Signal::SIGSTOP, Reach::All);
            let known = stopped.len();
            stopped.extend(self.members.iter().map(|member| member.pid));
            if stopped.len() == known {
                return;
            }
        }
    }

    /// Sends SIGKILL to every process.
    pub(crate) fn kill(&mut self) {
        // Kill the command's process group at once, because `signal` begins with a slow scan of all
        // processes. Do so only if orphans become our children. Otherwise the scan could no longer
        // trace a process outside the group, once its parent is dead.
        if let Some(group) = self.own_group.filter(|_| self.adopts_orphans) {
            let _ = killpg(group, Signal::SIGKILL);
        }
        self.signal(Signal::SIGKILL, Reach::All);
    }

    /// Kills every process, and waits up to [`EXIT_TIMEOUT_AFTER_SIGKILL`] for them to exit.
    pub(crate) async fn kill_and_wait(&mut self) {
        let started = Instant::now();
        loop {
            // Kill again in each pass, because a process may have started a child just before it
            // died.
            self.kill();
            self.reap();
            if self.have_all_exited() || started.elapsed() > EXIT_TIMEOUT_AFTER_SIGKILL {
                return;
            }
            sleep(KILLED_PROCESS_POLL_INTERVAL).await;
        }
    }

    /// Reaps the children of this process. Returns what has happened to the command.
    pub(crate) fn reap(&mut self) -> Vec<ChildEvent> {
        let children = reap_children();
        self.has_children = children.any_left;
        let changes: Vec<_> = children
            .changes
            .into_iter()
            .filter_map(|(child, change)| (Some(child) == self.command).then_some(change))
            .collect();
        let has_ended = |change: &ChildEvent| matches!(change, ChildEvent::Ended(_));
        if changes.iter().any(has_ended) {
            self.command = None;
        }
        self.own_group
            .take_if(|group| killpg(*group, None).is_err() && self.command.is_none());
        changes
    }

    /// Whether every process had ended at the last [`reap`](Self::reap).
    pub(crate) fn have_all_exited(&mut self) -> bool {
        if self.has_children || self.adopts_orphans {
            return !self.has_children;
        }
        if self.source.is_none() {
            return self.own_group.is_none();
        }
        self.try_refresh_members()
            && self
                .members
                .iter()
                .all(|member| member.state == ProcessState::Dead)
    }

    /// Whether a scan shows that none of the job's processes is running.
    pub(crate) fn is_stopped(&mut self) -> bool {
        self.try_refresh_members()
            && self
                .members
                .iter()
                .all(|member| member.state != ProcessState::Running)
    }

    /// Whether the process `pid`, which has stopped sending messages, is in the stopped state. If
    /// processes cannot be listed, we assume from its silence that it is.
    pub(crate) fn is_process_stopped(&self, pid: Pid) -> bool {
        let process = self.source.and_then(|source| source.process(pid));
        process.is_none_or(|process| process.state == ProcessState::Stopped)
    }

    /// Records the job's current processes, if we cannot adopt orphans and so could not find them
    /// later.
    pub(crate) fn remember_members_unless_adopting(&mut self) {
        if !self.adopts_orphans {
            self.try_refresh_members();
        }
    }

    /// Whether the command leads a process group and is running, while another process in that
    /// group is stopped. This is the state of `timeout` when its child tries to use the terminal.
    pub(crate) fn command_group_waits_for_terminal(&mut self) -> bool {
        let is_leader = |command: &Pid| getpgid(Some(*command)) == Ok(*command);
        let Some(command) = self.command.filter(is_leader) else {
            return false;
        };
        if !self.try_refresh_members() {
            return false;
        }
        let stopped =
            |member: &&Process| member.group == command && member.state == ProcessState::Stopped;
        // Check only the first stopped process. The list has parents before their children, so if
        // that process is not the command, the command is still running.
        let first = self.members.iter().find(stopped);
        first.is_some_and(|member| member.pid != command)
    }

    /// Scans for the job's processes, and updates `members`. Returns false if processes cannot be
    /// listed.
    fn try_refresh_members(&mut self) -> bool {
        let Some(mut others) = self.source.and_then(ProcessListSource::processes) else {
            self.members.retain(|member| kill(member.pid, None).is_ok());
            return false;
        };
        let this = getpid();
        let mut members: Vec<_> = others
            .extract_if(.., |other| other.parent == this)
            .collect();
        move_descendants_to_members(&mut members, &mut others);
        if !self.adopts_orphans {
            let leader = others.iter().find(|other| other.pid == self.callers_group);
            let caller = leader.map(|leader| leader.parent);
            members.extend(others.extract_if(.., |other| {
                self.is_known_member(other) || self.is_orphan_in_our_group(other, caller)
            }));
            move_descendants_to_members(&mut members, &mut others);
        }
        self.members = members;
        true
    }

    fn is_known_member(&self, process: &Process) -> bool {
        Some(process.pid) == self.command
            || Some(process.group) == self.own_group
            || self.members.iter().any(|member| member.pid == process.pid)
    }

    /// Whether `process` is an orphan of the job in the process group of `redlock`. Children of the
    /// caller do not count, because the other commands of a pipeline are in this group too.
    fn is_orphan_in_our_group(&self, process: &Process, caller: Option<Pid>) -> bool {
        self.is_group_ours
            && self.own_group.is_none()
            && process.group == self.callers_group
            && Some(process.parent) != caller
            && getsid(Some(process.parent)) != getsid(None)
    }
}

/// Reaps the children that have ended, and finds those that have stopped.
pub(crate) fn reap_children() -> ReapedChildren {
    let mut changes = Vec::new();
    let any_left = loop {
        let (child, status) = match wait(WaitOptions::NOHANG | WaitOptions::UNTRACED) {
            Ok(Some(changed)) => changed,
            Ok(None) => break true,
            Err(error) => break error != rustix::io::Errno::CHILD,
        };
        let change = match (status.stopping_signal(), status.terminating_signal()) {
            (Some(signal), _) => ChildEvent::Stopped(signal),
            (None, Some(signal)) => ChildEvent::Ended(Exit::Signal(signal)),
            (None, None) => {
                let code = status.exit_status().and_then(|code| code.try_into().ok());
                ChildEvent::Ended(Exit::Status(code.unwrap_or(u8::MAX)))
            }
        };
        changes.push((Pid::from_raw(child.as_raw_nonzero().get()), change));
    };
    ReapedChildren { changes, any_left }
}

/// Makes this process the parent of its orphaned descendants. Returns false if the system does not
/// support that.
fn enable_orphan_adoption() -> bool {
    cfg_select! {
        target_os = "linux" => nix::sys::prctl::set_child_subreaper(true).is_ok(),
        _ => false,
    }
}

/// Returns the `members` to which a nested `redlock run` forwards `signal`. We skip them, because
/// many programs treat a second SIGTERM as a request to exit immediately.
fn members_signaled_by_nested_run(members: &[Process], signal: Signal) -> Vec<Process> {
    let mut nested = Vec::new();
    if !matches!(signal, Signal::SIGKILL | Signal::SIGSTOP | Signal::SIGCONT) {
        let mut others = members.to_vec();
        nested.extend(others.extract_if(.., |member| member.is_watchdog));
        move_descendants_to_members(&mut nested, &mut others);
    }
    nested
}

/// Moves the descendants of `members` from `others` to the end of `members`.
fn move_descendants_to_members(members: &mut Vec<Process>, others: &mut Vec<Process>) {
    let mut next = 0;
    while let Some(parent) = members.get(next).map(|member| member.pid) {
        members.extend(others.extract_if(.., |other| other.parent == parent));
        next += 1;
    }
}
