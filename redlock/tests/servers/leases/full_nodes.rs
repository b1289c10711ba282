//! Held leases on nodes that refuse writes.

use redlock::RedisNode;
use redlock::internals::Request;
use redlock::internals::ask;
use testkit::{PATIENCE, RedisServer, Reply};

use crate::support::full_node::serves_held_leases_when_full;
use crate::support::{LONG_TTL, SECOND, command, commands_run, is_redis_6, lock_keys, long_lived};

#[tokio::test]
async fn readers_and_writers_renew_and_release_their_leases_on_a_node_at_maxmemory() {
    serves_held_leases_when_full(&RedisServer::start().await.unwrap()).await;
}

#[tokio::test]
async fn extending_a_lease_restores_its_lost_key_on_a_node_at_maxmemory() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let writer = redlock.lock("order").renew(false).await.unwrap();
    let reader = redlock.lock_shared("catalog").renew(false).await.unwrap();
    testkit::eventually(async || lock_keys(&servers).await.len() == 6).await;
    command(&servers[0], &["CONFIG", "SET", "maxmemory", "1"]).await;
    command(&servers[0], &["FLUSHALL"]).await;
    for (guard, key) in [(writer, "order"), (reader, "catalog")] {
        guard.extend(LONG_TTL).await.unwrap();
        testkit::eventually(async || servers[0].keys(key).await == [key]).await;
    }
}

#[tokio::test]
async fn a_node_at_maxmemory_still_stores_the_clients_max_ttl() {
    let server = RedisServer::start().await.unwrap();
    command(&server, &["CONFIG", "SET", "maxmemory", "1"]).await;
    let max_ttl = Some(60 * SECOND);
    let node = RedisNode::open(&server.url()).unwrap();
    ask(&node, Request::Info { max_ttl }).await.unwrap();
    let told = command(&server, &["GET", "redlock:max_ttl"]).await;
    assert_eq!(told.text(), Some("60000"));
}

#[tokio::test]
async fn a_release_that_a_node_rejects_is_retried_without_reconnecting() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (redlock, refusing) = (long_lived(&servers).await, &servers[0]);
    let guard = redlock.lock("job").await.unwrap();
    testkit::eventually(async || lock_keys(&servers).await.len() == 3).await;
    let logins = commands_run(refusing, "hello").await;
    // Scripts of Redis 6.2 ignore `min-replicas-to-write`.
    let accept_writes = if is_redis_6(refusing).await {
        fail_a_snapshot(refusing).await;
        ["CONFIG", "SET", "stop-writes-on-bgsave-error", "no"]
    } else {
        command(refusing, &["CONFIG", "SET", "min-replicas-to-write", "1"]).await;
        ["CONFIG", "SET", "min-replicas-to-write", "0"]
    };
    let reads = commands_run(refusing, "get").await;

    guard.release().await.unwrap();
    // Each try of the release reads the key.
    let was_repeated = async || commands_run(refusing, "get").await >= reads + 5;
    testkit::eventually(was_repeated).await;
    assert_eq!(commands_run(refusing, "hello").await, logins);
    assert!(redlock.close(PATIENCE).await, "a quorum has released");
    assert_eq!(lock_keys(&servers).await, ["job"]);

    command(refusing, &accept_writes).await;
    testkit::eventually(async || lock_keys(&servers).await.is_empty()).await;
}

/// Makes the server reject all writes, as a full disk does. A folder is in the way of its snapshot.
async fn fail_a_snapshot(server: &RedisServer) {
    let Reply::List(setting) = command(server, &["CONFIG", "GET", "dir"]).await else {
        panic!("the server does not name its folder")
    };
    std::fs::create_dir(format!("{}/dump.rdb", setting[1].text().unwrap())).unwrap();
    command(server, &["CONFIG", "SET", "save", "3600 1"]).await;
    command(server, &["BGSAVE"]).await;
    testkit::eventually(async || {
        let info = command(server, &["INFO", "persistence"]).await;
        info.text().unwrap().contains("rdb_last_bgsave_status:err")
    })
    .await;
}
