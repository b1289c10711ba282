//! Runs `stock` in a folder of the test, and sends signals to it.

use std::process::{Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use crate::support::program::STOCK;
use crate::support::service::Client;

pub(crate) fn command(folder: &TempDir, args: &[&str]) -> Command {
    let mut command = Command::new(STOCK);
    command
        .args(args)
        .current_dir(folder)
        .env_clear()
        .kill_on_drop(true);
    command
}

pub(crate) async fn run(folder: &TempDir, args: &[&str], variables: &[(&str, &str)]) -> Output {
    command(folder, args)
        .envs(variables.iter().copied())
        .output()
        .await
        .unwrap()
}

/// A running `stock serve`.
pub(crate) struct Program {
    child: Child,
    pub(crate) client: Client,
    _lines: Lines<BufReader<ChildStdout>>,
}

impl Program {
    pub(crate) async fn start(folder: &TempDir, variables: &[(&str, &str)]) -> Self {
        let mut command = command(folder, &["serve", "--bind", "127.0.0.1:0"]);
        command
            .env("STOCK_DRAIN", "0")
            .envs(variables.iter().copied())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit());
        let mut child = command.spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let line = tokio::time::timeout(Duration::from_secs(30), lines.next_line())
            .await
            .unwrap()
            .unwrap()
            .unwrap();
        let url = line
            .strip_prefix("listening on ")
            .unwrap_or_else(|| panic!("{line}"));
        Self {
            client: Client::new(url),
            child,
            _lines: lines,
        }
    }

    pub(crate) fn signal(&self, signal: Signal) {
        let id = i32::try_from(self.child.id().unwrap()).unwrap();
        kill_process(Pid::from_raw(id).unwrap(), signal).unwrap();
    }

    pub(crate) async fn ended(mut self) -> Option<i32> {
        tokio::time::timeout(Duration::from_secs(30), self.child.wait())
            .await
            .unwrap()
            .unwrap()
            .code()
    }
}
