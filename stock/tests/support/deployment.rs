//! `stock serve` on a fixed port, and HAProxy in front of several instances.

use std::fmt::Write as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use testkit::{Port, Process, RedisServer, eventually};
use tokio::process::Child;

use crate::support::http::http_client;
use crate::support::program::STOCK;

const START: Duration = Duration::from_secs(30);

/// One instance. It is killed when dropped.
pub(crate) struct Instance {
    port: Port,
    folder: TempDir,
    child: Child,
}

impl Instance {
    pub(crate) async fn start(settings: &[(String, String)]) -> Self {
        let (port, folder) = (Port::draw().unwrap(), TempDir::new().unwrap());
        let child = serve(&port, &folder, settings);
        let instance = Self {
            port,
            folder,
            child,
        };
        instance.until_ready().await;
        instance
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.port.addr())
    }

    /// Sends SIGTERM, and returns the exit status.
    pub(crate) async fn terminate(&mut self) -> Option<i32> {
        let id = i32::try_from(self.child.id().unwrap()).unwrap();
        kill_process(Pid::from_raw(id).unwrap(), Signal::TERM).unwrap();
        tokio::time::timeout(START, self.child.wait())
            .await
            .unwrap()
            .unwrap()
            .code()
    }

    pub(crate) async fn kill(&mut self) {
        self.child.kill().await.unwrap();
    }

    pub(crate) async fn start_again(&mut self, settings: &[(String, String)]) {
        self.child = serve(&self.port, &self.folder, settings);
        self.until_ready().await;
    }

    async fn until_ready(&self) {
        let url = format!("{}/readyz", self.url());
        eventually(START, async || {
            http_client()
                .get(&url)
                .send()
                .await
                .is_ok_and(|answer| answer.status() == 200)
        })
        .await;
    }
}

fn serve(port: &Port, folder: &TempDir, settings: &[(String, String)]) -> Child {
    let mut command = tokio::process::Command::new(STOCK);
    command
        .args(["serve", "--bind", &port.addr().to_string()])
        .current_dir(folder)
        .env_clear();
    command
        .envs(settings.iter().cloned())
        .stdout(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap()
}

/// HAProxy, which checks the readiness of each instance.
pub(crate) struct Balancer {
    url: String,
    _process: Process,
    _folder: TempDir,
    _port: Port,
}

impl Balancer {
    pub(crate) fn start(instances: &[Instance]) -> Self {
        let (folder, port) = (TempDir::new().unwrap(), Port::draw().unwrap());
        // Without `timeout check`, an answer would have to come within the interval. /readyz may take a second.
        let mut settings = format!(
            "defaults\n mode http\n timeout connect 2s\n timeout client 60s\n timeout server 60s\n retries 0\n\
             frontend shop\n bind {address}\n stats enable\n stats uri /haproxy\n \
             default_backend stock\nbackend stock\n option httpchk GET /readyz\n timeout check 2s\n \
             default-server check inter 200ms fall 1 rise 1\n",
            address = port.addr()
        );
        for (number, instance) in instances.iter().enumerate() {
            writeln!(settings, " server stock-{number} {}", instance.port.addr()).unwrap();
        }
        let path = folder.path().join("haproxy.cfg");
        std::fs::write(&path, settings).unwrap();
        // Debian installs it where only root looks for programs.
        let programs = format!("{}:/usr/sbin", std::env::var("PATH").unwrap());
        let process = Process::spawn(
            Command::new("haproxy")
                .env("PATH", programs)
                .arg("-db")
                .arg("-f")
                .arg(path),
        );
        Self {
            url: format!("http://{}", port.addr()),
            _process: process.unwrap(),
            _folder: folder,
            _port: port,
        }
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// Waits until this many instances get requests.
    pub(crate) async fn until_ready(&self, instances: usize) {
        let url = format!("{}/haproxy;csv", self.url);
        let is_ready = async || {
            let Ok(answer) = http_client().get(&url).send().await else {
                return false;
            };
            let table = answer.text().await.unwrap_or_default();
            table
                .lines()
                .filter(|line| line.starts_with("stock,stock-") && line.contains(",UP,"))
                .count()
                == instances
        };
        eventually(START, is_ready).await;
    }
}

/// The settings of every instance.
pub(crate) fn settings(database: &str, nodes: &[RedisServer]) -> Vec<(String, String)> {
    let nodes: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let pairs = [
        ("DATABASE_URL", database),
        ("REDLOCK_NODES", &nodes.join(",")),
        ("REDLOCK_RESTART_GUARD", "off"),
        ("STOCK_DRAIN", "2"),
        ("RUST_LOG", "warn"),
    ];
    pairs
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into()
}
