//! The cache with a Redis that rejects its clients.

use std::time::Instant;

use redis::aio::MultiplexedConnection;
use testkit::{RedisServer, eventually};

use super::deployments::UNUSABLE;
use crate::support::program::Service;

/// Connects before the server begins to refuse its clients.
async fn early_connection(redis: &RedisServer) -> MultiplexedConnection {
    redis::Client::open(redis.url())
        .unwrap()
        .get_multiplexed_async_connection()
        .await
        .unwrap()
}

/// The number of connections since the start of the server.
async fn connections(early: &mut MultiplexedConnection) -> u64 {
    let info: String = redis::cmd("INFO")
        .arg("stats")
        .query_async(early)
        .await
        .unwrap();
    let count = info
        .lines()
        .find_map(|line| line.strip_prefix("total_connections_received:"))
        .unwrap();
    count.trim().parse().unwrap()
}

/// A wrong or missing password, a missing permission, a full and a read-only Redis.
#[tokio::test(flavor = "multi_thread")]
async fn an_unusable_cache_redis_is_logged_once_and_retried_with_backoff() {
    tokio::join!(
        is_named_once(
            &["CONFIG", "SET", "requirepass", "right"],
            "hush\n",
            "REDIS_PASSWORD is wrong"
        ),
        is_named_once(
            &["ACL", "SETUSER", "default", "-subscribe"],
            "",
            "permission"
        ),
        is_named_once(
            &["CONFIG", "SET", "requirepass", "right"],
            "",
            "set REDIS_PASSWORD"
        ),
        is_named_once(&["CONFIG", "SET", "maxmemory", "1"], "", "maxmemory"),
        is_named_once(&["REPLICAOF", "127.0.0.1", "1"], "", "read only"),
    );
}

async fn is_named_once(spoil: &[&str], password: &str, cause: &str) {
    let redis = RedisServer::start().await.unwrap();
    let mut early = early_connection(&redis).await;
    redis.command(spoil).await.unwrap();
    let (before, since, port) = (
        connections(&mut early).await,
        Instant::now(),
        redis.port().to_string(),
    );
    let settings = [
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", &port),
        ("REDIS_PASSWORD", password),
    ];
    let service = Service::start(&settings).await;
    let mut seen = before;
    while seen < before + 6 {
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        seen = connections(&mut early).await;
    }
    // The pauses before the fifth attempt and the sixth are longer than this together.
    assert!(
        since.elapsed().as_millis() > 1_200,
        "{cause}: {} connections in {:?}",
        seen - before,
        since.elapsed()
    );
    eventually(async || service.log().contains(UNUSABLE)).await;
    let said = service.log();
    let lines: Vec<_> = said
        .lines()
        .filter(|line| line.contains(UNUSABLE))
        .collect();
    assert!(
        lines.len() == 1 && lines[0].contains("WARN") && lines[0].contains(cause),
        "{cause}: {lines:?}"
    );
    assert!(!said.contains("hush"), "{said}");
    assert_eq!(
        service.get("/v1/stocks/1/0").await.status(),
        404,
        "the service works without it"
    );
}
