//! Lists the processes of the system.

use std::ffi::CStr;
use std::fs;
use std::process::{Command, Stdio};

use nix::unistd::{Pid, getpid};

/// The process name that a watchdog shows in the process list.
pub(crate) const WATCHDOG_NAME: &CStr = c"lock-watchdog";

/// A process of the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Process {
    pub(super) pid: Pid,
    pub(super) parent: Pid,
    pub(super) group: Pid,
    pub(super) state: ProcessState,
    pub(super) is_watchdog: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProcessState {
    Running,
    Stopped,
    Dead,
}

/// Where the process list comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProcessListSource {
    Proc,
    Ps,
}

impl ProcessListSource {
    /// Returns the source that works on this system, if any.
    pub(super) fn detect() -> Option<Self> {
        // Use `/proc` only if it shows our own pid. A `/proc` from another PID namespace lists
        // other processes under the same numbers.
        match read_stat("self") {
            Some(this) => (this.pid == getpid()).then_some(Self::Proc),
            None => Self::Ps.process(getpid()).map(|_| Self::Ps),
        }
    }

    pub(super) fn processes(self) -> Option<Vec<Process>> {
        match self {
            Self::Proc => list_from_procfs(),
            // Fall back to `/bin/ps`, because the job's `PATH` may lack the system directories.
            Self::Ps => list_with_ps("ps").or_else(|| list_with_ps("/bin/ps")),
        }
    }

    pub(super) fn process(self, pid: Pid) -> Option<Process> {
        match self {
            Self::Proc => read_stat(&pid.to_string()),
            Self::Ps => self
                .processes()?
                .into_iter()
                .find(|process| process.pid == pid),
        }
    }
}

fn list_from_procfs() -> Option<Vec<Process>> {
    let entries = fs::read_dir("/proc").ok()?;
    let processes = entries
        .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
        .filter(|name| name.starts_with(|first: char| first.is_ascii_digit()))
        .filter_map(|name| read_stat(&name));
    Some(processes.collect())
}

fn read_stat(name: &str) -> Option<Process> {
    // Read bytes and decode them lossily, because the kernel may cut the process name inside a
    // UTF-8 character.
    let stat = fs::read(format!("/proc/{name}/stat")).ok()?;
    parse_stat(&String::from_utf8_lossy(&stat))
}

/// Parses `pid (name) state parent group …`, where the name may have spaces and parentheses.
fn parse_stat(stat: &str) -> Option<Process> {
    let (pid, rest) = stat.split_once(" (")?;
    let (name, fields) = rest.rsplit_once(')')?;
    let fields = fields.split_ascii_whitespace().take(3);
    parse_fields(std::iter::once(pid).chain(fields).chain([name]))
}

fn list_with_ps(program: &str) -> Option<Vec<Process>> {
    let ps = Command::new(program)
        .args(["-A", "-o", "pid=", "-o", "stat="])
        .args(["-o", "ppid=", "-o", "pgid=", "-o", "comm="])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .ok()?;
    let itself = Pid::from_raw(ps.id().try_into().ok()?);
    let output = ps.wait_with_output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let processes = text
        .lines()
        .filter_map(|line| parse_fields(line.split_ascii_whitespace()))
        .filter(|process| process.pid != itself);
    output.status.success().then(|| processes.collect())
}

/// Parses the fields `pid state parent group name`.
fn parse_fields<'a>(mut fields: impl Iterator<Item = &'a str>) -> Option<Process> {
    let id = |field: Option<&str>| Some(Pid::from_raw(field?.parse().ok()?));
    let pid = id(fields.next())?;
    let state = match fields.next()?.chars().next()? {
        'Z' | 'X' | 'x' => ProcessState::Dead,
        'T' | 't' => ProcessState::Stopped,
        _ => ProcessState::Running,
    };
    Some(Process {
        pid,
        state,
        parent: id(fields.next())?,
        group: id(fields.next())?,
        is_watchdog: fields.next().map(str::as_bytes) == Some(WATCHDOG_NAME.to_bytes()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_stat_parsing_handles_process_names_with_spaces_and_parentheses() {
        let process = parse_stat("42 (a) Z 1 (b)) S 7 40 42 0").unwrap();
        let ids = [process.pid, process.parent, process.group].map(Pid::as_raw);
        assert_eq!((ids, process.state), ([42, 7, 40], ProcessState::Running));
        assert_eq!(
            parse_stat("42 (a) Z 7 0").unwrap().state,
            ProcessState::Dead
        );
    }

    #[test]
    fn ps_output_parsing_ignores_extra_letters_after_the_process_state() {
        let process = parse_fields("  42 T+s   7  40".split_ascii_whitespace()).unwrap();
        assert_eq!(process.state, ProcessState::Stopped);
    }
}
