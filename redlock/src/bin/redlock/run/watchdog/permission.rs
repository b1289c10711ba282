//! Finds a process of the job that the watchdog may not signal, as under `sudo`.

use std::time::Duration;

use nix::unistd::Pid;
use rustix::process::geteuid;

use super::link::Moment;
use crate::run::family::Family;

const SHORTEST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);
/// A check reads all processes of the host, so the pause is this many times as long as the check.
const PAUSE_FACTOR: u32 = 200;

/// Checks a job again and again, until it has found one such process.
pub(super) struct PermissionCheck {
    due: Option<Moment>,
}

impl PermissionCheck {
    pub(super) fn new(now: Moment) -> Self {
        let due = (!geteuid().is_root()).then(|| now.after(SHORTEST_PAUSE));
        Self { due }
    }

    /// Returns such a process, if a check is due and finds one.
    pub(super) fn run(&mut self, family: &mut Family, now: Moment) -> Option<Pid> {
        self.due.take_if(|due| *due <= now)?;
        let found = family.forbidden_process();
        let pause = Moment::now().since(now).saturating_mul(PAUSE_FACTOR);
        let pause = pause.clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
        self.due = found.is_none().then(|| now.after(pause));
        found
    }
}
