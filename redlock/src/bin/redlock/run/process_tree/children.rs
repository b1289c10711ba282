//! Adopts and reaps the children of this process.

use nix::unistd::Pid;
use rustix::process::{WaitOptions, wait};

use crate::status::Exit;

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
pub(super) fn adopt_orphans() -> bool {
    #[cfg(target_os = "linux")]
    return nix::sys::prctl::set_child_subreaper(true).is_ok();
    #[cfg(not(target_os = "linux"))]
    false
}
