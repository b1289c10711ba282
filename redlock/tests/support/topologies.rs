//! A Sentinel for tests.

use std::process::Stdio;

use tempfile::TempDir;
use testkit::{Port, Reply};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::support::SECOND;

/// A running Sentinel.
pub(crate) struct Sentinel {
    _process: Child,
    _folder: TempDir,
    port: Port,
}

impl Sentinel {
    /// Starts a Sentinel with one more line of `settings`, and returns when it listens.
    pub(crate) async fn start(settings: &str) -> Self {
        let (folder, port) = (tempfile::tempdir().unwrap(), Port::draw().unwrap());
        let (file, number) = (folder.path().join("sentinel.conf"), port.number());
        let text = format!("bind 127.0.0.1\nport {number}\n{settings}\n");
        std::fs::write(&file, text).unwrap();
        let mut command = Command::new("redis-server");
        command.arg(&file).arg("--sentinel").stdout(Stdio::null());
        let process = command.kill_on_drop(true).spawn().unwrap();
        let listens = async || TcpStream::connect(("127.0.0.1", number)).await.is_ok();
        testkit::eventually(20 * SECOND, listens).await;
        Self {
            _process: process,
            _folder: folder,
            port,
        }
    }

    pub(crate) async fn command(&self, command: &[&str]) -> Reply {
        testkit::cli(([127, 0, 0, 1], self.port.number()).into(), command).await
    }

    pub(crate) fn url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.port.number())
    }
}
