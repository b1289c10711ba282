//! The reaper: a shell beside the test process. It cleans up if the process was interrupted,
//! aborted or killed, because no drop code runs then. It notices the end of the process by the end
//! of a pipe.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::{Mutex, OnceLock, PoisonError};

use crate::error::StartError;

/// The reaper of this process.
#[derive(Debug)]
pub(crate) struct Reaper {
    // Closed on exec, so that no server inherits it and keeps it open. Never dropped, so that it
    // ends with the process.
    pipe: Mutex<ChildStdin>,
}

impl Reaper {
    /// Returns the reaper, and starts it at the first call.
    pub(crate) fn get() -> Result<&'static Self, StartError> {
        static REAPER: OnceLock<io::Result<Reaper>> = OnceLock::new();
        REAPER
            .get_or_init(Self::start)
            .as_ref()
            .map_err(|error| StartError::Io {
                what: "cannot start the shell that cleans up".to_owned(),
                source: error.kind().into(),
            })
    }

    fn start() -> io::Result<Self> {
        let mut child = Command::new("sh")
            // The script is in a variable, so that a list of processes shows only a name.
            .args(["-c", r#"eval "$TESTKIT_REAPER""#, "testkit-reaper"])
            .env("TESTKIT_REAPER", include_str!("reaper.sh"))
            .stdin(Stdio::piped())
            // The test runner would report an open output as a leak.
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .current_dir("/")
            // Ctrl-C goes to the whole process group of the test. The reaper must survive it.
            .process_group(0)
            .spawn()?;
        let pipe = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Self {
            pipe: Mutex::new(pipe),
        })
    }

    /// Adds a process that is killed at the end.
    pub(crate) fn watch_process(&self, id: u32) -> Result<(), StartError> {
        self.say(&format!("pid {id}"))
            .map_err(StartError::io("cannot tell the reaper of a process"))
    }

    /// Adds a folder that is removed at the end. Every process with this working folder is killed.
    pub(crate) fn watch_folder(&self, path: &Path) -> Result<(), StartError> {
        self.say(&format!("dir {}", path.display()))
            .map_err(StartError::io("cannot tell the reaper of a folder"))
    }

    /// Adds a container that is removed at the end.
    pub(crate) fn watch_container(&self, name: &str) -> Result<(), StartError> {
        self.say(&format!("container {name}"))
            .map_err(StartError::io("cannot tell the reaper of a container"))
    }

    /// Removes a process id or a path from the list.
    pub(crate) fn forget(&self, what: &str) {
        // If the reaper has ended, its list is empty.
        let _ = self.say(&format!("gone {what}"));
    }

    fn say(&self, line: &str) -> io::Result<()> {
        let mut pipe = self.pipe.lock().unwrap_or_else(PoisonError::into_inner);
        pipe.write_all(format!("{line}\n").as_bytes())
    }
}
