//! Finds every descendant of this process. Linux only: other systems use the process group.

#[cfg(target_os = "linux")]
pub(crate) use linux::{adopt_orphans, bury, living};
#[cfg(not(target_os = "linux"))]
pub(crate) use unknown::{adopt_orphans, bury, living};

/// Whether this system can find descendants.
pub(crate) const IS_KNOWN: bool = cfg!(target_os = "linux");

#[cfg(target_os = "linux")]
mod linux {
    use std::collections::BTreeMap;
    use std::{fs, io};

    use rustix::process::{Pid, WaitOptions, getpid, set_child_subreaper, waitpid};

    /// A process as `/proc/<pid>/stat` has it.
    struct Process {
        parent: i32,
        dead: bool,
    }

    /// Makes orphaned descendants the children of this process, not of `init`.
    pub(crate) fn adopt_orphans() {
        // A kernel that refuses this still has the process group.
        let _ = set_child_subreaper(Some(getpid()));
    }

    /// The descendants that have not ended.
    pub(crate) fn living() -> Vec<Pid> {
        let processes = processes().unwrap_or_default();
        let us = getpid().as_raw_pid();
        let alive = processes
            .iter()
            .filter(|(pid, process)| !process.dead && descends(&processes, **pid, us));
        alive.filter_map(|(pid, _)| Pid::from_raw(*pid)).collect()
    }

    /// Reaps adopted children, which would otherwise stay zombies. Leaves the command itself to its owner.
    pub(crate) fn bury(command: Pid) {
        let us = getpid().as_raw_pid();
        let processes = processes().unwrap_or_default();
        let adopted = processes
            .iter()
            .filter(|(_, process)| process.dead && process.parent == us);
        for pid in adopted
            .filter_map(|(pid, _)| Pid::from_raw(*pid))
            .filter(|pid| *pid != command)
        {
            let _ = waitpid(Some(pid), WaitOptions::NOHANG);
        }
    }

    fn descends(processes: &BTreeMap<i32, Process>, mut pid: i32, from: i32) -> bool {
        // The table was not read in one moment, so a chain of parents may be a circle.
        for _ in 0..processes.len() {
            match processes.get(&pid) {
                Some(process) if process.parent == from => return true,
                Some(process) => pid = process.parent,
                None => return false,
            }
        }
        false
    }

    fn processes() -> io::Result<BTreeMap<i32, Process>> {
        let names =
            fs::read_dir("/proc")?.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let numbers = names.filter_map(|name| name.parse().ok());
        Ok(numbers
            .filter_map(|pid: i32| Some((pid, process(pid)?)))
            .collect())
    }

    fn process(pid: i32) -> Option<Process> {
        // The name may be cut inside a character.
        let stat = fs::read(format!("/proc/{pid}/stat")).ok()?;
        parse(&String::from_utf8_lossy(&stat))
    }

    /// `pid (name) state parent …`, where the name may have spaces and parentheses.
    fn parse(stat: &str) -> Option<Process> {
        let (_, fields) = stat.rsplit_once(')')?;
        let mut fields = fields.split_ascii_whitespace();
        let dead = matches!(fields.next()?, "Z" | "X" | "x");
        Some(Process {
            dead,
            parent: fields.next()?.parse().ok()?,
        })
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[test]
        fn names_may_look_like_anything() {
            let process = parse("42 (a) Z 1 (b)) S 7 42 42 0").unwrap();
            assert_eq!((process.parent, process.dead), (7, false));
            assert!(parse("42 (a) Z 7 0").unwrap().dead);
        }

        #[test]
        fn circles_end() {
            let processes = [(2, 3), (3, 2), (4, 5), (5, 1)];
            let process = |(pid, parent)| {
                (
                    pid,
                    Process {
                        parent,
                        dead: false,
                    },
                )
            };
            let processes = processes.into_iter().map(process).collect();
            assert!(!descends(&processes, 2, 1));
            assert!(descends(&processes, 4, 1));
            assert!(!descends(&processes, 1, 1));
        }
    }
}

#[cfg(not(target_os = "linux"))]
mod unknown {
    use rustix::process::Pid;

    pub(crate) fn adopt_orphans() {}

    pub(crate) fn living() -> Vec<Pid> {
        Vec::new()
    }

    pub(crate) fn bury(_command: Pid) {}
}
