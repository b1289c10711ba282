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
    replica.command(&["CLUSTER", "FAILOVER"]).await.unwrap();
    // Redis does not repeat a failover that a command has started.
    eventually(async || replica.command(&["DEL", "b"]).await.unwrap() == Reply::Int(0)).await;
}

#[tokio::test]
async fn a_replica_that_misses_a_ping_is_not_electable() {
    let mut cluster = RedisCluster::of_one_shard().await.unwrap();
    let replica = cluster.add_replica(0).await.unwrap();
    cluster.until_electable(&replica).await;
    let primary = &cluster.shards()[0];
    let bus = ClusterBus::through_proxies(&[primary, &replica]).await;
    bus.cut_off(&replica).await;
    eventually(async || !RedisCluster::can_elect(primary, &replica).await).await;
}
