//! Exit statuses. They follow `sysexits.h`, or the shell's conventions if a command cannot be
//! started.

use serde::{Deserialize, Serialize};

/// All went well.
pub(crate) const OK: u8 = 0;
/// `EX_USAGE`: an option or variable is invalid.
pub(crate) const USAGE_ERROR: u8 = 64;
/// `EX_UNAVAILABLE`: no quorum of nodes.
pub(crate) const UNAVAILABLE: u8 = 69;
/// `EX_OSERR`: a system call failed, for a reason unrelated to locks.
pub(crate) const SYSTEM_ERROR: u8 = 71;
/// `EX_TEMPFAIL`: another client holds the lock.
pub(crate) const CONTENDED: u8 = 75;
/// `EX_PROTOCOL`, the closest match: the lock was lost while the command ran.
pub(crate) const LOCK_LOST: u8 = 76;
/// The command exists, but cannot be started.
pub(crate) const COMMAND_NOT_STARTABLE: u8 = 126;
/// There is no such command.
pub(crate) const COMMAND_NOT_FOUND: u8 = 127;
/// A shell reports a process that a signal killed as this number plus the signal number.
const SIGNAL_STATUS_OFFSET: u8 = 128;

/// How a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Exit {
    Status(u8),
    Signal(i32),
}

impl Exit {
    /// Returns the status that a shell reports.
    pub(crate) fn status(self) -> u8 {
        match self {
            Self::Status(status) => status,
            Self::Signal(signal) => u8::try_from(signal).map_or(u8::MAX, |signal| {
                SIGNAL_STATUS_OFFSET.saturating_add(signal)
            }),
        }
    }
}
