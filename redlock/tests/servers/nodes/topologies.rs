//! Sentinel and Cluster through the factories and through plain URLs.

use std::assert_matches;

use redis::cluster::ClusterClientBuilder;
use redis::sentinel::{SentinelClient, SentinelServerType};
use redlock::{Cause, LockError, RedisNode, Redlock};
use testkit::{PATIENCE, RedisCluster, RedisServer, Sentinel};

use crate::support::{LONG_TTL, SECOND, assert_quarantined_after_restart, builder_for, unguarded};

/// Locks, contends, extends and releases.
async fn smoke(redlock: &Redlock, resource: &str) {
    let guard = redlock.lock(resource).await.unwrap();
    assert_matches!(
        redlock.try_lock(resource).await,
        Err(LockError::Contended { .. })
    );
    guard.extend(10 * SECOND).await.unwrap();
    let token = guard.fence();
    guard.release().await.unwrap();
    assert!(redlock.lock(resource).await.unwrap().fence() > token);
}

#[tokio::test]
async fn locks_work_through_a_client_factory_that_asks_sentinel() {
    let master = RedisServer::start().await.unwrap();
    let sentinel = Sentinel::of(&master).await.unwrap();
    let url = sentinel.url();
    let node = RedisNode::from_client_factory("locks", move || {
        let client =
            SentinelClient::build(vec![url.clone()], "locks", None, SentinelServerType::Master);
        async move { client?.async_get_client().await }
    });
    let redlock = unguarded().node(node).build().unwrap();
    smoke(&redlock, "order:42").await;
    assert!(
        !master.keys("redlock:fence:*").await.is_empty(),
        "it is the master that was asked"
    );
}

/// The manager requests a new client for the other server, so it notices the restart.
#[tokio::test]
async fn a_restarted_node_from_a_client_factory_is_quarantined() {
    let server = RedisServer::start().await.unwrap();
    let url = server.url();
    let node = RedisNode::from_client_factory("locks", move || {
        std::future::ready(redis::Client::open(url.clone()))
    });
    let redlock = Redlock::builder()
        .node(node)
        .ttl(SECOND)
        .max_ttl(SECOND)
        .build()
        .unwrap();
    assert!(redlock.ready(PATIENCE).await);
    assert_quarantined_after_restart(&redlock, &server).await;
}

#[tokio::test]
async fn a_cluster_node_locks_on_all_shards_and_rejects_cross_slot_locks() {
    let cluster = RedisCluster::start().await.unwrap();
    let servers = cluster.shards();
    let urls: Vec<_> = servers.iter().map(RedisServer::url).collect();
    let node = RedisNode::from_cluster_factory("cluster", move || {
        let client = ClusterClientBuilder::new(urls.clone()).retries(0).build();
        async move { client?.get_async_connection().await }
    });
    let redlock = unguarded()
        .node(node)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    for order in 0..20 {
        smoke(&redlock, &format!("order:{order}")).await;
    }
    for server in servers {
        assert!(
            !server.keys("redlock:fence:*").await.is_empty(),
            "each has its part"
        );
    }
    let both = redlock.lock(["user:{7}:a", "user:{7}:b"]).await.unwrap();
    both.release().await.unwrap();
    for resource in [
        redlock.try_lock("a}b"),
        redlock.try_lock("{}x"),
        redlock.try_lock(["a", "b"]),
    ] {
        let error = resource.await.unwrap_err();
        let LockError::Unavailable { nodes, .. } = &error else {
            panic!("{error:?}")
        };
        assert!(nodes[0].detail.to_lowercase().contains("slot"), "{error}");
    }
    let error = redlock.list("").await.unwrap_err().to_string();
    assert!(
        error.contains("a whole cluster cannot be scanned"),
        "{error}"
    );
    // These nodes cannot have granted anything, so they need no release.
    smoke(&redlock, "order:42").await;
    assert!(redlock.close(PATIENCE).await);
}

/// Most keys belong to other masters.
#[tokio::test]
async fn locking_through_one_cluster_master_leaves_no_lock_key_on_any_shard() {
    let cluster = RedisCluster::start().await.unwrap();
    let servers = cluster.shards();
    let redlock = builder_for(&servers[..1])
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    for order in 0..10 {
        let _ = redlock.try_lock(format!("order:{order}")).await;
    }
    assert!(redlock.close(PATIENCE).await);
    for server in servers {
        assert!(
            !server
                .keys("*")
                .await
                .iter()
                .any(|key| !key.starts_with("redlock:"))
        );
    }
}

#[tokio::test]
async fn a_replica_of_a_cluster_does_not_vote() {
    let mut cluster = RedisCluster::start().await.unwrap();
    let replica = cluster.add_replica(0).await.unwrap();
    let redlock = builder_for(std::slice::from_ref(&replica)).build().unwrap();
    let error = redlock.try_lock("order:42").await.unwrap_err();
    let LockError::Unavailable { nodes, .. } = &error else {
        panic!("{error:?}")
    };
    assert_eq!(nodes[0].cause, Cause::Replica, "{error}");
}
