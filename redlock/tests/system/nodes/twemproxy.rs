//! Locks through twemproxy, which closes the connection at `HELLO`, `SCRIPT`, `INFO` and
//! `SUBSCRIBE`.

use std::process::{Command, Stdio};

use redlock::{Cause, LockError, Redlock};
use tempfile::TempDir;
use testkit::{Port, Process, RedisServer, Restart};

use crate::support::{SECOND, connected, lock_keys, unguarded};

/// A twemproxy before one server.
struct Twemproxy {
    _process: Process,
    port: Port,
    _statistics: Port,
    _folder: TempDir,
}

impl Twemproxy {
    async fn before(server: &RedisServer) -> Self {
        let (port, statistics) = (Port::draw().unwrap(), Port::draw().unwrap());
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("nutcracker.yml");
        let (listen, server) = (port.addr(), server.addr());
        let settings =
            format!("locks:\n  listen: {listen}\n  redis: true\n  servers:\n   - {server}:1\n");
        std::fs::write(&file, settings).unwrap();
        // Debian installs it outside the path of ordinary users.
        let path = format!("{}:/usr/sbin", std::env::var("PATH").unwrap());
        let mut command = Command::new("nutcracker");
        command.env("PATH", path).arg("--conf-file").arg(file);
        command.args(["--stats-addr", "127.0.0.1", "--stats-port"]);
        command.arg(statistics.number().to_string());
        let process = Process::spawn(command.stderr(Stdio::null())).unwrap();
        let listens = async || tokio::net::TcpStream::connect(listen).await.is_ok();
        testkit::eventually(listens).await;
        Self {
            _process: process,
            port,
            _statistics: statistics,
            _folder: folder,
        }
    }

    fn client(&self) -> Redlock {
        let url = format!("redis://{}", self.port.addr());
        unguarded().nodes([url]).build().unwrap()
    }
}

#[tokio::test]
async fn a_lock_through_twemproxy_excludes_direct_clients() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let proxy = Twemproxy::before(&servers[0]).await;
    let (proxied, direct) = (proxy.client(), connected(&servers).await);
    let guard = proxied.try_lock(["a", "b"]).await.unwrap();
    assert!(direct.try_lock("b").await.unwrap_err().is_contended());
    guard.extend(10 * SECOND).await.unwrap();
    let token = guard.fence();
    guard.release().await.unwrap();

    let guard = direct.lock("a").await.unwrap();
    assert!(guard.fence() > token);
    let waiting = tokio::spawn(proxied.lock_shared("a"));
    assert!(proxied.try_lock("a").await.unwrap_err().is_contended());
    guard.release().await.unwrap();
    waiting.await.unwrap().unwrap().release().await.unwrap();
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());

    let preflight = proxied.preflight().await;
    assert!(preflight.has_quorum(), "{preflight}");
    assert!(preflight.to_string().contains("restarts"), "{preflight}");
}

#[tokio::test]
async fn locks_work_again_when_the_server_behind_twemproxy_is_back() {
    let server = RedisServer::start().await.unwrap();
    let proxy = Twemproxy::before(&server).await;
    let redlock = proxy.client();
    redlock.lock("job").await.unwrap().release().await.unwrap();
    server.kill().await.unwrap();
    testkit::eventually(async || {
        matches!(
            redlock.try_lock("job").await,
            Err(LockError::Unavailable { nodes, .. }) if nodes[0].cause == Cause::NotReady
        )
    })
    .await;
    server.restart(Restart::Empty).await.unwrap();
    redlock.lock("job").await.unwrap().release().await.unwrap();
}
