//! Tracks which signals were forwarded to a job, and which ones `--signal command` holds back for
//! later. This module does no I/O.

use nix::sys::signal::Signal;

use crate::options::Recipients;
use crate::run::process_tree::Reach;
use crate::run::signals::SignalIntent;
use crate::status::Exit;

pub(super) struct SignalForwarding {
    recipients: Recipients,
    forwarded: Vec<Signal>,
    /// The signals to send to the command's descendants once the command has exited.
    withheld: Vec<(Signal, Reach)>,
}

impl SignalForwarding {
    pub(super) fn new(recipients: Recipients) -> Self {
        Self {
            recipients,
            forwarded: Vec::new(),
            withheld: Vec::new(),
        }
    }

    /// Records a signal that is meant for `reach`, and returns which processes should get it now.
    pub(super) fn record_and_choose_reach(&mut self, signal: Signal, reach: Reach) -> Reach {
        if !self.has_forwarded(signal) {
            self.forwarded.push(signal);
        }
        if self.recipients == Recipients::All {
            return reach;
        }
        if !self.withheld.contains(&(signal, reach)) {
            self.withheld.push((signal, reach));
        }
        match reach {
            Reach::OutsideCallersGroup => Reach::CommandOutsideCallersGroup,
            _ => Reach::Command,
        }
    }

    /// Records that the command has exited, and returns the signals to send to the rest of the job
    /// now.
    pub(super) fn on_command_ended(&mut self, exit: Exit) -> Vec<(Signal, Reach)> {
        self.recipients = Recipients::All;
        let ends_the_job = |(signal, _): &(Signal, Reach)| {
            SignalIntent::of(*signal) == SignalIntent::End || exit == Exit::Signal(*signal as i32)
        };
        self.withheld.drain(..).filter(ends_the_job).collect()
    }

    pub(super) fn has_forwarded(&self, signal: Signal) -> bool {
        self.forwarded.contains(&signal)
    }

    /// Whether the command exited on its own, without a signal being involved. If so, its
    /// background processes keep running.
    pub(super) fn ended_by_itself(&self, exit: Exit) -> bool {
        let is_custom = |signal: &Signal| SignalIntent::of(*signal) == SignalIntent::Custom;
        match exit {
            Exit::Signal(_) => false,
            // After a successful exit, disregard a forwarded SIGUSR1 or SIGUSR2. Programs give
            // these signals their own meaning, such as reopening a log, and the success shows that
            // the signal did not end the command.
            Exit::Status(0) => self.forwarded.iter().all(is_custom),
            Exit::Status(_) => self.forwarded.is_empty(),
        }
    }

    /// Returns how `redlock` itself should exit. If a signal that it forwarded killed the command,
    /// it dies from the same signal, because a calling shell would otherwise carry on after Ctrl-C.
    pub(super) fn exit_for_redlock(&self, exit: Exit) -> Exit {
        let has_ended_it = |signal: &Signal| exit == Exit::Signal(*signal as i32);
        if self.forwarded.iter().any(has_ended_it) {
            exit
        } else {
            Exit::Status(exit.status())
        }
    }
}
