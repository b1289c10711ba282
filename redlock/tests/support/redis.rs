//! Redis servers for tests, and counts of their keys and commands.

use redlock::RedisNode;
use redlock::internals::conformance;
use testkit::{RedisBuilder, RedisServer, Reply};

use crate::support::builder_for;

/// The value of a lock that no test releases, in the form that this crate gives it.
pub(crate) const LEFTOVER_LOCK: &str = "a crashed host:AAAAAAAAAAAAAAAAAAAAAAAAAAA";

/// Runs the tests of a node, takes a lock twice, and checks that `preflight` passes.
pub(crate) async fn assert_works_as_node(server: &RedisServer) {
    conformance(RedisNode::open(&server.url()).unwrap()).await;
    let redlock = builder_for(std::slice::from_ref(server)).build().unwrap();
    let guard = redlock.lock("order:42").await.unwrap();
    let token = guard.fence();
    guard.release().await.unwrap();
    assert!(redlock.lock("order:42").await.unwrap().fence() > token);
    let preflight = redlock.preflight().await;
    assert!(preflight.has_quorum(), "{preflight}");
}

pub(crate) async fn in_container(image: &'static str, program: &'static str) -> RedisServer {
    RedisBuilder::default()
        .image(image, program)
        .start_container()
        .await
        .unwrap()
}

/// All lock keys on `servers`, without the crate's internal keys.
pub(crate) async fn lock_keys(servers: &[RedisServer]) -> Vec<String> {
    let mut keys = Vec::new();
    for server in servers {
        keys.extend(server.keys("*").await);
    }
    keys.retain(|key| !key.starts_with("redlock:fence:") && key != "redlock:max_ttl");
    keys
}

/// Runs a command on `server`, which must succeed.
pub(crate) async fn command(server: &RedisServer, command: &[&str]) -> Reply {
    match server.command(command).await.unwrap() {
        Reply::Error(error) => panic!("{command:?}: {error}"),
        reply => reply,
    }
}

/// How many scripts `server` has run. Each request of the crate travels in a script, alone or with
/// others.
pub(crate) async fn scripts_run(server: &RedisServer) -> u64 {
    commands_run(server, "evalsha").await
}

/// How often `server` has run this command, including calls by scripts.
pub(crate) async fn commands_run(server: &RedisServer, name: &str) -> u64 {
    let (stats, prefix) = (
        command(server, &["INFO", "commandstats"]).await,
        format!("cmdstat_{name}:calls="),
    );
    let calls = |line: &str| line.strip_prefix(&prefix)?.split(',').next()?.parse().ok();
    stats.text().unwrap().lines().find_map(calls).unwrap_or(0)
}

/// Whether the server lacks the settings and rules that came with Redis 7.
pub(crate) async fn is_redis_6(server: &RedisServer) -> bool {
    let info = command(server, &["INFO", "server"]).await;
    info.text().unwrap().contains("redis_version:6.")
}

/// A server whose clock is this many seconds `ahead`.
pub(crate) fn with_clock(ahead: i64) -> RedisBuilder {
    let builder = RedisServer::builder().env("LD_PRELOAD", testkit::libfaketime().unwrap());
    builder
        .env("FAKETIME_NO_CACHE", "1")
        .env("FAKETIME", format!("{ahead:+}s"))
}
