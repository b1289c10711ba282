//! A Redis with replicas can lose accepted orders in a failover, and the log says so.

use std::process::Stdio;

use rustix::process::Signal;
use serde_json::json;
use stock::internals::repository::Resident;
use stock::internals::repository::ResidentConfig;
use tempfile::TempDir;
use testkit::{Port, Process, Proxy, RedisServer, Reply, eventually};
use tokio::net::TcpStream;

use crate::support::backends::{Backend, sim_locks};
use crate::support::program::Service;
use crate::support::service::Client;

const HAS_REPLICAS: &str = "this Redis has replicas";
const HAS_CHANGED: &str = "another Redis server has taken over";

async fn serve(folder: &TempDir, proxy: &Proxy) -> Service {
    Service::start_in(
        folder,
        &[
            ("STOCK_REPOSITORY", "resident"),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &proxy.addr().port().to_string()),
        ],
    )
    .await
}

async fn until_said(service: &Service, words: &str) {
    eventually(async || service.log().contains(words)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn redis_replicas_and_a_failover_are_logged_but_a_reconnect_is_not() {
    let primary = RedisServer::start().await.unwrap();
    let replica = RedisServer::start().await.unwrap();
    let proxy = Proxy::start(primary.addr()).await;
    let folder = TempDir::new().unwrap();
    let alone = serve(&folder, &proxy).await;
    let client = Client::new(alone.url());
    client.make(1, 100).await;
    proxy.reset_connections();
    client.change(1, "lock", json!({"quantity": 1})).await.ok();
    alone.signal(Signal::TERM);
    until_said(&alone, "shutting down").await;
    let said = alone.log();
    assert!(
        !said.contains(HAS_REPLICAS) && !said.contains(HAS_CHANGED),
        "{said}"
    );
    drop(alone);

    let port = primary.port().to_string();
    let follow = ["REPLICAOF", "127.0.0.1", &port];
    replica.command(&follow).await.unwrap();
    let has_replica = async || match primary.command(&["INFO", "replication"]).await {
        Ok(Reply::Text(info)) => String::from_utf8_lossy(&info).contains("connected_slaves:1"),
        _ => false,
    };
    eventually(has_replica).await;
    let service = serve(&folder, &proxy).await;
    until_said(&service, HAS_REPLICAS).await;

    replica.command(&["REPLICAOF", "NO", "ONE"]).await.unwrap();
    proxy.lead_to(replica.addr());
    proxy.reset_connections();
    until_said(&service, HAS_CHANGED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn opening_resident_mode_on_a_sentinel_fails_and_the_error_names_sentinel() {
    let port = Port::draw().unwrap();
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("sentinel.conf");
    std::fs::write(&file, format!("bind 127.0.0.1\nport {}\n", port.number())).unwrap();
    let mut sentinel = std::process::Command::new("redis-server");
    sentinel.arg(&file).arg("--sentinel").current_dir(&folder);
    let _sentinel = Process::spawn(sentinel.stdout(Stdio::null())).unwrap();
    eventually(async || TcpStream::connect(port.addr()).await.is_ok()).await;

    let backend = Backend::sqlite().await;
    let config = ResidentConfig::new(format!("redis://{}", port.addr()));
    let opened = Resident::open(backend.leased.clone(), sim_locks(), config).await;
    let error = format!("{:?}", opened.unwrap_err());
    assert!(error.contains("the server is a Sentinel"), "{error}");
}
