//! A server as a child process, with its data in a temporary folder.

use std::fs::OpenOptions;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tokio::sync::Mutex;

use crate::error::{FaultError, StartError};
use crate::folder::Folder;
use crate::port::Port;
use crate::process::Process;

/// The log of the server, in its folder.
pub(crate) const LOG: &str = "server.log";

/// A server process, its folder and its port.
#[derive(Debug)]
pub(crate) struct LocalHost {
    // Declared before the folder, so that it is dropped first. A dying server must not write into
    // a removed folder.
    process: Mutex<Option<Process>>,
    program: PathBuf,
    args: Vec<String>,
    env: Vec<(String, String)>,
    folder: Folder,
    port: Port,
}

impl LocalHost {
    /// Prepares a server without starting it. `args` already have the folder and the port.
    pub(crate) fn new(program: PathBuf, args: Vec<String>, folder: Folder, port: Port) -> Self {
        Self {
            process: Mutex::new(None),
            program,
            args,
            env: Vec::new(),
            folder,
            port,
        }
    }

    /// Adds variables to the server's environment.
    pub(crate) fn with_env(mut self, env: &[(String, String)]) -> Self {
        self.env.extend_from_slice(env);
        self
    }

    /// The address for clients.
    pub(crate) fn addr(&self) -> SocketAddr {
        self.port.addr()
    }

    /// The folder with its data.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The program, for messages.
    pub(crate) fn program(&self) -> String {
        self.program.display().to_string()
    }

    /// The end of its log, for messages.
    pub(crate) fn log(&self) -> String {
        self.folder.log_tail(LOG)
    }

    /// The process id, if the server runs.
    pub(crate) async fn process_id(&self) -> Option<u32> {
        self.process.lock().await.as_ref().map(Process::id)
    }

    /// Starts the process, without waiting for an answer.
    pub(crate) async fn launch(&self) -> Result<(), StartError> {
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.folder.path().join(LOG));
        let log = log.map_err(StartError::io("cannot open the server's log"))?;
        let twin = log
            .try_clone()
            .map_err(StartError::io("cannot open the server's log"))?;
        let mut command = Command::new(&self.program);
        // The reaper finds a server by its working folder, even if it never got its process id.
        command
            .args(&self.args)
            .envs(self.env.iter().cloned())
            .current_dir(self.folder.path());
        command.stdin(Stdio::null()).stdout(log).stderr(twin);
        *self.process.lock().await = Some(Process::spawn(&mut command)?);
        Ok(())
    }

    /// Returns an error with the log if the process has ended by itself.
    pub(crate) async fn check_alive(&self) -> Result<(), StartError> {
        if self
            .process
            .lock()
            .await
            .as_ref()
            .is_none_or(Process::has_ended)
        {
            return Err(StartError::Exited {
                program: self.program(),
                log: self.log(),
            });
        }
        Ok(())
    }

    /// Kills the process, if there is one.
    pub(crate) async fn kill(&self) {
        drop(self.process.lock().await.take());
    }

    /// Removes everything in its folder except the log.
    pub(crate) fn forget_data(&self) -> io::Result<()> {
        for entry in std::fs::read_dir(self.folder.path())? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                std::fs::remove_dir_all(entry.path())?;
            } else if entry.file_name() != LOG {
                std::fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    /// Pauses the process.
    pub(crate) async fn pause(&self) -> Result<(), FaultError> {
        let process = self.process.lock().await;
        Ok(process
            .as_ref()
            .ok_or(FaultError::NotRunning)?
            .pause()
            .await?)
    }

    /// Resumes the process.
    pub(crate) async fn resume(&self) -> Result<(), FaultError> {
        let process = self.process.lock().await;
        Ok(process.as_ref().ok_or(FaultError::NotRunning)?.resume()?)
    }
}
