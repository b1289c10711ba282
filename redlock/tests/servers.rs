//! Common Redis and Valkey versions pass the tests of nodes. `cargo xtask test -- servers::` runs these alone.
//! `topologies.rs` has a cluster with one shard.

use redlock::RedisNode;
use redlock::node::suite::conformance;
use testkit::{RedisBuilder, RedisServer, Reply};

use crate::support::{SECOND, command, over};

/// Runs the tests of a node, and takes a lock twice.
async fn keeps_the_rules(server: &RedisServer) {
    conformance(RedisNode::open(&server.url()).unwrap()).await;
    let redlock = over(std::slice::from_ref(server)).build().unwrap();
    let guard = redlock.lock("order:42").await.unwrap();
    let token = guard.fence();
    guard.release().await.unwrap();
    assert!(redlock.lock("order:42").await.unwrap().fence() > token);
}

pub(crate) async fn in_container(image: &'static str, program: &'static str) -> RedisServer {
    RedisBuilder::default()
        .image(image, program)
        .start_container()
        .await
        .unwrap()
}

#[tokio::test]
async fn container_redis_7() {
    keeps_the_rules(&in_container("redis:7", "redis-server").await).await;
}

#[tokio::test]
async fn container_redis_8() {
    keeps_the_rules(&in_container("redis:8", "redis-server").await).await;
}

#[tokio::test]
async fn container_valkey_9() {
    keeps_the_rules(&in_container("valkey/valkey:9", "valkey-server").await).await;
}

#[tokio::test]
async fn a_primary_with_a_replica() {
    let (primary, replica) = (
        RedisServer::start().await.unwrap(),
        RedisServer::start().await.unwrap(),
    );
    command(
        &replica,
        &["REPLICAOF", "127.0.0.1", &primary.port().to_string()],
    )
    .await;
    testkit::eventually(20 * SECOND, async || {
        let info = primary.command(&["INFO", "replication"]).await;
        matches!(info, Ok(Reply::Text(text)) if String::from_utf8_lossy(&text).contains("state=online"))
    })
    .await;
    keeps_the_rules(&primary).await;
}
