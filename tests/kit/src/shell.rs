//! The shell that runs the commands of documents and transcripts.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, ChildStdout, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};

use crate::folder::Folder;

/// A bash command that removes the user's own settings, so that no test reaches the user's servers.
pub const UNSET_SETTINGS: &str = "unset ${!DATABASE_@} ${!REDIS_@} ${!REDLOCK_@} ${!STOCK_@}";

/// One bash in an empty folder. Its variables, functions and jobs last from command to command,
/// until it is dropped.
#[derive(Debug)]
pub struct Shell {
    bash: Child,
    statuses: BufReader<ChildStdout>,
    /// Has the working folder, and the files for each command and its output.
    folder: Folder,
    commands: usize,
}

/// How a command has ended.
#[derive(Debug)]
pub struct Outcome {
    /// The exit status, or `None` if the shell itself has ended.
    pub status: Option<i32>,
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub errors: String,
}

impl Shell {
    /// Starts a shell, and prepares it with the commands in `before`.
    ///
    /// # Panics
    ///
    /// If the shell cannot start, or the last of these commands fails.
    #[must_use]
    pub fn start(before: &str) -> Self {
        let folder = Folder::create().expect("a folder");
        let work = folder.path().join("work");
        fs::create_dir(&work).expect("a working folder");
        let mut bash = Command::new("bash")
            .process_group(0)
            .current_dir(work)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("bash is there");
        let mut shell = Self {
            statuses: BufReader::new(bash.stdout.take().expect("it is piped")),
            bash,
            folder,
            commands: 0,
        };
        let outcome = shell.run(&format!("{UNSET_SETTINGS}\n{before}"));
        assert_eq!(outcome.status, Some(0), "{outcome:#?}");
        shell
    }

    /// The path of a file in the working folder.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join("work").join(name)
    }

    /// Runs a command to its end.
    ///
    /// # Panics
    ///
    /// If the shell has ended before.
    pub fn run(&mut self, command: &str) -> Outcome {
        // A job in the background keeps writing to the files of the command that started it.
        self.commands += 1;
        let file = format!("{}/{}", self.folder.path().display(), self.commands);
        fs::write(&file, command).expect("the folder is ours");
        let line = format!(". '{file}' </dev/null >'{file}.out' 2>'{file}.errors'; echo $?");
        let input = self.bash.stdin.as_mut().expect("it is piped");
        writeln!(input, "{line}").expect("the shell runs");
        let mut status = String::new();
        self.statuses.read_line(&mut status).expect("a status");
        let read = |ending| {
            let bytes = fs::read(format!("{file}.{ending}")).expect("the shell has made it");
            String::from_utf8_lossy(&bytes).into_owned()
        };
        Outcome {
            status: status.trim().parse().ok(),
            out: read("out"),
            errors: read("errors"),
        }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // The group has the shell and its jobs.
        let _ = kill_process_group(Pid::from_child(&self.bash), Signal::KILL);
        let _ = self.bash.wait();
    }
}

/// Whether a text is as expected. In `expected`, `…` stands for any text.
#[must_use]
pub fn is_like(text: &str, expected: &str) -> bool {
    let Some((start, others)) = expected.split_once('…') else {
        return text == expected;
    };
    let Some(rest) = text.strip_prefix(start) else {
        return false;
    };
    (0..=rest.len()).any(|place| rest.get(place..).is_some_and(|rest| is_like(rest, others)))
}

#[cfg(test)]
mod tests {
    use super::is_like;

    #[test]
    fn an_ellipsis_in_expected_output_matches_any_text() {
        for expected in ["abcabc", "…", "a…c", "…bc", "ab…", "a…ca…"] {
            assert!(is_like("abcabc", expected), "{expected}");
        }
        for expected in ["", "abc", "b…", "…b", "a…x…c"] {
            assert!(!is_like("abcabc", expected), "{expected}");
        }
    }
}
