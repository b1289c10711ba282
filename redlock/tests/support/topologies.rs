//! Clusters and Sentinels.

use std::process::Stdio;

use tempfile::TempDir;
use testkit::{Port, RedisServer, Reply};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::support::{SECOND, command};

/// Two masters that share the slots.
pub(crate) async fn cluster() -> Vec<RedisServer> {
    let mut servers = Vec::new();
    for slots in [["0", "8191"], ["8192", "16383"]] {
        let bus = Port::draw().unwrap().number().to_string();
        let builder = RedisServer::builder().arg("--cluster-enabled").arg("yes");
        let server = builder
            .arg("--cluster-port")
            .arg(bus)
            .start()
            .await
            .unwrap();
        command(&server, &["CLUSTER", "ADDSLOTSRANGE", slots[0], slots[1]]).await;
        servers.push(server);
    }
    meet(&servers[0], &servers[1]).await;
    for server in &servers {
        testkit::eventually(20 * SECOND, || async {
            let info = command(server, &["CLUSTER", "INFO"]).await;
            info.text().unwrap().contains("cluster_state:ok")
        })
        .await;
    }
    servers
}

pub(crate) async fn meet(one: &RedisServer, other: &RedisServer) {
    let bus = command(other, &["CONFIG", "GET", "cluster-port"]).await;
    let Reply::List(bus) = bus else {
        panic!("{bus:?}")
    };
    let port = other.port().to_string();
    command(
        one,
        &[
            "CLUSTER",
            "MEET",
            "127.0.0.1",
            &port,
            bus[1].text().unwrap(),
        ],
    )
    .await;
}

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
