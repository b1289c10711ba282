//! `stock serve` on a fixed port, and HAProxy in front of several instances.

use std::fmt::Write as _;
use std::process::Command;

use rustix::process::Signal;
use tempfile::TempDir;
use testkit::{Port, Process, RedisServer, eventually};

use crate::support::http::http_client;
use crate::support::program::Service;

/// An instance that keeps its port when it is started again. It is killed when dropped.
pub(crate) struct Instance {
    pub(crate) service: Service,
    pub(crate) port: Port,
}

impl Instance {
    pub(crate) async fn start(settings: &[(&str, String)]) -> Self {
        let port = Port::draw().unwrap();
        let service = ready_service(&port, settings).await;
        Self { service, port }
    }

    /// Sends SIGTERM, and returns the exit status.
    pub(crate) async fn terminate(&self) -> Option<i32> {
        self.service.signal(Signal::TERM);
        self.service.ended().await
    }

    pub(crate) async fn start_again(&mut self, settings: &[(&str, String)]) {
        self.service = ready_service(&self.port, settings).await;
    }
}

async fn ready_service(port: &Port, settings: &[(&str, String)]) -> Service {
    let bind = port.addr().to_string();
    let mut all = vec![("STOCK_BIND", &*bind)];
    all.extend(settings.iter().map(|(name, value)| (*name, &**value)));
    let service = Service::start(&all).await;
    eventually(async || service.get("/readyz").await.status() == 200).await;
    service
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
        // Without `timeout check`, an answer would have to come within the interval. /readyz may
        // take a second.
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
        eventually(is_ready).await;
    }
}

/// The settings of every instance. A later value of a name replaces an earlier one.
pub(crate) fn settings(database: &str, nodes: &[RedisServer]) -> Vec<(&'static str, String)> {
    let nodes: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    vec![
        ("DATABASE_URL", database.into()),
        ("REDLOCK_NODES", nodes.join(",")),
        ("REDLOCK_RESTART_GUARD", "off".into()),
        ("STOCK_DRAIN", "2".into()),
        ("RUST_LOG", "warn".into()),
    ]
}
