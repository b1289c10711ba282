//! The process `testkit-owner`, which starts servers, and what it leaves behind.

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

/// A process that owns servers.
pub(crate) struct Owner {
    pub(crate) child: Child,
    // The folder for the folders of its servers.
    folder: tempfile::TempDir,
}

impl Owner {
    pub(crate) fn start(ending: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut child = Command::new(env!("CARGO_BIN_EXE_testkit-owner"))
            .arg(ending)
            .process_group(0)
            .env("TMPDIR", folder.path())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        assert!(
            output.lines().any(|line| line.unwrap() == "ready"),
            "the owner did not start"
        );
        Self { child, folder }
    }

    pub(crate) fn kill(&self) {
        kill_process(Pid::from_child(&self.child), Signal::KILL).unwrap();
    }

    pub(crate) fn leaves_nothing(mut self) {
        self.child.wait().unwrap();
        let folder = self.folder.path().canonicalize().unwrap();
        let left = || {
            let mut left = working_in(&folder);
            left.extend(
                fs::read_dir(&folder)
                    .unwrap()
                    .map(|entry| entry.unwrap().path()),
            );
            left
        };
        within_seconds(20, "processes and folders are gone", || left().is_empty());
    }
}

/// The processes whose working folder is below this one.
pub(crate) fn working_in(folder: &Path) -> Vec<PathBuf> {
    let works_here = |process: &PathBuf| {
        let works_in = fs::read_link(process.join("cwd")).unwrap_or_default();
        works_in != folder && works_in.starts_with(folder)
    };
    fs::read_dir("/proc")
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(works_here)
        .collect()
}

pub(crate) fn within_seconds(seconds: u64, what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(seconds);
    while !condition() {
        assert!(Instant::now() < deadline, "not within {seconds} s: {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
