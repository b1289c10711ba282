//! Finds a process of the job that the watchdog may not signal, as under `sudo`.

use std::time::Duration;

use nix::unistd::Pid;
use rustix::process::geteuid;

use super::link::Moment;
use crate::run::process_tree::ProcessTree;

const MIN_PERMISSION_CHECK_INTERVAL: Duration = Duration::from_millis(250);
const MAX_PERMISSION_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// A check scans every process on the host, so the interval between checks is this many times as
/// long as the last check took.
const PERMISSION_CHECK_INTERVAL_FACTOR: u32 = 200;

/// Periodically looks for a process of the job that the watchdog may not signal, such as one
/// started by `sudo`. Stops once it has found one.
pub(super) struct PermissionCheck {
    due: Option<Moment>,
}

impl PermissionCheck {
    pub(super) fn new(now: Moment) -> Self {
        let due = (!geteuid().is_root()).then(|| now.after(MIN_PERMISSION_CHECK_INTERVAL));
        Self { due }
    }

    /// Runs a check if one is due, and returns the process that it found, if any.
    pub(super) fn run_if_due(&mut self, processes: &mut ProcessTree, now: Moment) -> Option<Pid> {
        self.due.take_if(|due| *due <= now)?;
        let found = processes.forbidden_process();
        let interval = Moment::now()
            .since(now)
            .saturating_mul(PERMISSION_CHECK_INTERVAL_FACTOR);
        let interval = interval.clamp(MIN_PERMISSION_CHECK_INTERVAL, MAX_PERMISSION_CHECK_INTERVAL);
        self.due = found.is_none().then(|| now.after(interval));
        found
    }
}
