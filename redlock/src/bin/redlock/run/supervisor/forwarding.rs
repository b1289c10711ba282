//! The signals that a job has got, and those that `--signal command` keeps for later. No I/O.

use nix::sys::signal::Signal;

use crate::options::Recipients;
use crate::run::process_tree::Reach;
use crate::run::signals::SignalIntent;
use crate::status::Exit;

pub(super) struct SignalForwarding {
    recipients: Recipients,
    forwarded: Vec<Signal>,
    /// What the command's descendants get once the command is gone.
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

    /// Notes a signal that is meant for `reach`. Returns the processes that get it now.
    pub(super) fn route(&mut self, signal: Signal, reach: Reach) -> Reach {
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

    /// Notes the end of the command. Returns the signals that the rest of the job gets now.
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

    /// Whether no signal had a part in the end of the command. Its background processes then go on.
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

    /// Returns how `redlock` ends. It dies of a signal that it got and that ended the command,
    /// because a calling shell goes on after Ctrl-C otherwise.
    pub(super) fn own_exit(&self, exit: Exit) -> Exit {
        let has_ended_it = |signal: &Signal| exit == Exit::Signal(*signal as i32);
        if self.forwarded.iter().any(has_ended_it) {
            exit
        } else {
            Exit::Status(exit.status())
        }
    }
}
