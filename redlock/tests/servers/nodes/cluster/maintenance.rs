//! A cluster that shrinks, has a frozen or paused host, or announces addresses that the client
//! cannot reach.

use redis::cluster::ClusterClient;
use redlock::{RedisNode, Redlock};
use testkit::{Mode, Port, Proxy, RedisCluster, RedisServer, eventually};

use super::{NAMES, manager};
use crate::support::cli::{assert_status, stderr, stdout};
use crate::support::users::run_with_url;
use crate::support::{SECOND, command, renewed, unguarded};

/// Gives the slot of `c` to the last shard, and removes its shard as `redis-cli --cluster del-node`
/// does.
async fn remove_the_shard_of_c(cluster: &RedisCluster) {
    super::move_c_to_the_last_shard(cluster).await;
    let has_heard = async || {
        let nodes = command(&cluster.shards()[0], &["CLUSTER", "NODES"]).await;
        nodes.text().unwrap().contains(" 7365 ")
    };
    eventually(has_heard).await;
    command(&cluster.shards()[1], &["FLUSHALL"]).await;
    command(&cluster.shards()[1], &["CLUSTER", "RESET", "SOFT"]).await;
}

/// The client sends nothing meanwhile, so no `MOVED` tells it of the change.
async fn keeps_its_lease_when_the_shard_leaves(cluster: &RedisCluster, redlock: &Redlock) {
    let guard = redlock.lock("c").renew(false).await.unwrap();
    remove_the_shard_of_c(cluster).await;
    eventually(async || guard.extend(600 * SECOND).await.is_ok()).await;
    drop(redlock.try_lock("{c}:new").await.unwrap());
    guard.release().await.unwrap();
}

pub(super) fn with_long_leases() -> redlock::Builder {
    unguarded().ttl(600 * SECOND).max_ttl(600 * SECOND)
}

#[tokio::test]
async fn an_idle_client_finds_the_new_owner_of_a_removed_shards_slots() {
    let cluster = RedisCluster::start().await.unwrap();
    let redlock = with_long_leases().nodes([cluster.url()]).build().unwrap();
    let other = manager(&cluster);
    other.lock("a").await.unwrap().release().await.unwrap();
    keeps_its_lease_when_the_shard_leaves(&cluster, &redlock).await;
    drop(other.try_lock("{c}:at once").await.unwrap());
    // The URL still lists the removed server.
    for _ in 0..10 {
        let guard = manager(&cluster).try_lock("c").await.unwrap();
        guard.release().await.unwrap();
    }
}

#[tokio::test]
async fn a_cluster_factory_client_finds_the_new_owner_of_a_removed_shards_slots() {
    let cluster = RedisCluster::start().await.unwrap();
    // The server that leaves is no seed, because `redis` 1.2.1 accepts its empty slot map.
    let mut seeds = cluster.urls();
    seeds.remove(1);
    let client = ClusterClient::builder(seeds).retries(0).build().unwrap();
    let node = RedisNode::from_cluster_factory("cluster", move || {
        let client = client.clone();
        async move { client.get_async_connection().await }
    });
    let redlock = with_long_leases().node(node).build().unwrap();
    keeps_its_lease_when_the_shard_leaves(&cluster, &redlock).await;
}

#[tokio::test]
async fn a_frozen_cluster_host_fails_only_the_locks_for_which_it_is_the_primary() {
    let mut cluster = RedisCluster::start().await.unwrap();
    let replica = cluster.add_replica(2).await.unwrap();
    let url = cluster
        .url()
        .replace("//", &format!("//{},", replica.addr()));
    let run = |name| ["run", name, "--wait", "0", "--", "true"];
    replica.pause().await.unwrap();
    for name in NAMES {
        assert_status(&run_with_url(&url, &run(name)).await, 0);
    }
    let frozen = &cluster.shards()[0];
    frozen.pause().await.unwrap();
    for name in &NAMES[1..] {
        assert_status(&run_with_url(&url, &run(name)).await, 0);
        assert_status(&run_with_url(&url, &["inspect", name]).await, 0);
    }
    let brief = [
        "run",
        NAMES[0],
        "--wait",
        "0",
        "--node-timeout",
        "2s",
        "--",
        "true",
    ];
    let failed = run_with_url(&url, &brief).await;
    assert_status(&failed, 69);
    let primary = format!("primary {}", frozen.url());
    assert!(stderr(&failed).contains(&primary), "{failed:?}");
    let preflight = run_with_url(&url, &["preflight", "--node-timeout", "2s"]).await;
    assert_status(&preflight, 0);
    assert!(stdout(&preflight).contains(&primary), "{preflight:?}");
}

#[tokio::test]
async fn a_shard_that_pauses_for_less_than_the_node_timeout_grants_the_lock() {
    let cluster = RedisCluster::start().await.unwrap();
    let builder = unguarded().nodes([cluster.url()]).node_timeout(60 * SECOND);
    let redlock = builder
        .ttl(60 * SECOND)
        .max_ttl(60 * SECOND)
        .build()
        .unwrap();
    let held = redlock.lock("{b}:held").ttl(10 * SECOND).await.unwrap();
    command(&cluster.shards()[0], &["CLIENT", "PAUSE", "3500"]).await;
    drop(redlock.try_lock("b").await.unwrap());
    renewed(&held).await;
}

#[tokio::test]
async fn run_and_preflight_name_an_announced_address_that_cannot_be_reached() {
    let (closed, unused) = (Port::draw().unwrap(), Port::draw().unwrap());
    let silent = Proxy::start(unused.addr()).await;
    silent.set(Mode::BlackHole);
    for address in [closed.addr(), silent.addr()] {
        let builder = RedisServer::builder()
            .in_cluster()
            .arg("--cluster-announce-port");
        let server = builder
            .arg(address.port().to_string())
            .start()
            .await
            .unwrap();
        command(&server, &["CLUSTER", "ADDSLOTS", "0"]).await;
        let url = format!("redis+cluster://{}", server.addr());
        for args in [
            &["preflight", "--node-timeout", "2s"][..],
            &[
                "run",
                "job",
                "--wait",
                "0",
                "--node-timeout",
                "2s",
                "--",
                "true",
            ],
        ] {
            let output = run_with_url(&url, args).await;
            assert_status(&output, 69);
            let said = stdout(&output) + &stderr(&output);
            assert!(said.contains(&address.to_string()), "{said}");
            assert!(said.contains("cluster-announce-ip"), "{said}");
        }
    }
}
