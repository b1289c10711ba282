//! Starting the servers of a Redis Cluster, and preparing a failover.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use tempfile::TempDir;
use testkit::{ClusterBus, RedisCluster, RedisServer, Reply, eventually};

/// Stands in for Redis 8.12, which needs a setting that the installed server may reject.
const PROTECTED_SERVER: &str = r#"#!/bin/bash
if [[ "${*: -2}" != '--cluster-bus-port-protected-mode no' ]]; then
    echo 'cluster-bus-port-protected-mode is enabled but tls-cluster is disabled' >&2
    exit 1
fi
exec "$(command -v redis-server || command -v valkey-server)" "${@:1:$#-2}" --cluster-enabled no
"#;

#[tokio::test]
async fn a_cluster_member_starts_on_a_server_that_protects_its_bus_port() {
    let folder = TempDir::new().unwrap();
    let program = folder.path().join("redis-server");
    fs::write(&program, PROTECTED_SERVER).unwrap();
    fs::set_permissions(&program, Permissions::from_mode(0o755)).unwrap();
    let builder = RedisServer::builder().program(program.to_str().unwrap());
    builder.in_cluster().start().await.unwrap();
}

#[tokio::test]
async fn an_electable_replica_wins_its_first_election() {
    let mut cluster = RedisCluster::start().await.unwrap();
    let replica = cluster.add_replica(0).await.unwrap();
    cluster.until_electable(&replica).await;
    let reply = replica.command(&["CLUSTER", "FAILOVER"]).await.unwrap();
    assert_eq!(reply.text(), Some("OK"));
    // Redis does not repeat a failover that a command has started.
    eventually(async || replica.command(&["DEL", "b"]).await.unwrap() == Reply::Int(0)).await;
}

#[tokio::test]
async fn a_replica_that_misses_a_ping_is_not_electable() {
    // With this timeout, the primary stays connected to the silent replica.
    let builder = RedisServer::builder()
        .arg("--cluster-node-timeout")
        .arg("600000");
    let mut cluster = RedisCluster::of_one_shard_with(builder).await.unwrap();
    let replica = cluster.add_replica(0).await.unwrap();
    let primary = &cluster.shards()[0];
    let bus = ClusterBus::through_proxies(&[primary, &replica]).await;
    cluster.until_electable(&replica).await;
    bus.cut_off(&replica).await;
    eventually(async || !RedisCluster::can_elect(primary, &replica).await).await;
}
