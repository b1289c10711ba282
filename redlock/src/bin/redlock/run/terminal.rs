//! The controlling terminal.
//!
//! The caller's shell gives the terminal to the process group of `redlock`, and the command shares
//! it. A command in another group, such as `timeout`, is stopped when it uses the terminal. Only
//! then does `redlock` lend the terminal to that group, until the command stops or ends.

use std::fs::File;

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpgid, getpgrp};
use rustix::termios::{tcgetpgrp, tcsetpgrp};

/// The controlling terminal, if this process has one.
pub(crate) struct Terminal {
    device: Option<File>,
    /// The process group of `redlock`. The watchdog leaves it later.
    group: Pid,
    is_lent: bool,
}

/// What to do about a command that has stopped.
pub(crate) enum CommandStopReaction {
    Nothing,
    /// Continue the command, because it now has the terminal.
    Continue,
    /// Stop our own process group too. Ctrl-Z reached only the command, but the shell watches the
    /// process group of `redlock`, and must see that group stop.
    StopOwnGroup,
}

impl Terminal {
    pub(crate) fn open() -> Self {
        Self {
            device: File::open("/dev/tty").ok(),
            group: getpgrp(),
            is_lent: false,
        }
    }

    pub(crate) fn exists(&self) -> bool {
        self.device.is_some()
    }

    /// Whether the process group of `redlock` is in the foreground.
    pub(crate) fn is_in_foreground(&self) -> bool {
        self.foreground_group() == Some(self.group)
    }

    /// Handles the command being stopped by `signal`, lending it the terminal if it needs it.
    pub(crate) fn handle_command_stop(
        &mut self,
        command: Pid,
        signal: Signal,
    ) -> CommandStopReaction {
        // Do nothing unless there is a terminal and the command leads its own process group. In the
        // group of `redlock`, both processes get the terminal's signals anyway.
        if !self.exists() || getpgid(Some(command)) != Ok(command) {
            return CommandStopReaction::Nothing;
        }
        let wants_terminal = matches!(signal, Signal::SIGTTIN | Signal::SIGTTOU);
        if wants_terminal && self.is_in_foreground() {
            self.is_lent = self.set_foreground(command);
            if self.is_lent {
                return CommandStopReaction::Continue;
            }
            return CommandStopReaction::Nothing;
        }
        if wants_terminal && self.foreground_group() != Some(command) {
            // Stop our own process group too, and do so at once. A shell sends no SIGCONT for `fg`
            // while it believes that the job runs.
            send_to_own_group(signal);
        } else if signal == Signal::SIGTSTP && self.take_back_from_command(command) {
            return CommandStopReaction::StopOwnGroup;
        }
        CommandStopReaction::Nothing
    }

    /// Takes the terminal back from the command. Returns false if we did not lend it to the
    /// command, or the command no longer has it.
    pub(crate) fn take_back_from_command(&mut self, command: Pid) -> bool {
        std::mem::take(&mut self.is_lent)
            && self.foreground_group() == Some(command)
            && self.set_foreground(self.group)
    }

    fn foreground_group(&self) -> Option<Pid> {
        let group = tcgetpgrp(self.device.as_ref()?).ok()?;
        Some(Pid::from_raw(group.as_raw_nonzero().get()))
    }

    /// Makes `group` the terminal's foreground process group. This works from the background too,
    /// because SIGTTOU is blocked or ignored.
    fn set_foreground(&self, group: Pid) -> bool {
        let group = rustix::process::Pid::from_raw(group.as_raw());
        let target = self.device.as_ref().zip(group);
        target.is_some_and(|(device, group)| tcsetpgrp(device, group).is_ok())
    }
}

/// Sends `signal` to this process and the rest of its group, as the terminal would.
pub(crate) fn send_to_own_group(signal: Signal) {
    let _ = kill(Pid::from_raw(0), signal);
}
