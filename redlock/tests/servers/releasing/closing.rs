//! `close` with unreachable nodes: it waits only for releases that can still arrive.

use redlock::{Redlock, RestartGuard};
use testkit::{Mode, PATIENCE, Proxy, RedisServer};
use tokio::runtime::Runtime;

use crate::support::{LONG_TTL, NODE_TIMEOUT, SECOND, connected, lock_keys, millis};

/// The dead node may still have the key after a restart, so the other nodes must not have it.
#[tokio::test]
async fn close_returns_false_when_a_release_has_not_reached_a_quorum() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let guard = redlock.lock("order:42").await.unwrap();
    testkit::eventually(|| async { lock_keys(&servers).await.len() == 3 }).await;
    for server in &servers[1..] {
        server.kill().await.unwrap();
    }
    drop(guard);
    assert!(
        !redlock.close(SECOND).await,
        "two of three nodes have not been told"
    );
}

/// `close` is already waiting when the runtime of the connection ends.
#[test]
fn close_delivers_releases_although_the_runtime_of_the_connection_ends() {
    let (first, second) = (Runtime::new().unwrap(), Runtime::new().unwrap());
    let server = second.block_on(RedisServer::start()).unwrap();
    let proxy = second.block_on(Proxy::start(server.addr()));
    let redlock = Redlock::builder()
        .nodes([format!("redis://{}", proxy.addr())])
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL);
    let redlock = redlock
        .node_timeout(NODE_TIMEOUT)
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    let guard = first
        .block_on(redlock.lock("order:42").into_future())
        .unwrap();
    proxy.set(Mode::BlackHole);
    drop(guard);
    proxy.reset_connections();
    let closing = second.spawn(async move { redlock.close(PATIENCE).await });
    std::thread::sleep(millis(100));
    drop(first);
    std::thread::sleep(millis(50));
    proxy.set(Mode::Forward);
    assert!(second.block_on(closing).unwrap());
    assert_eq!(
        second.block_on(lock_keys(std::slice::from_ref(&server))),
        Vec::<String>::new()
    );
}

/// Thousands of releases wait for a node that comes back over a slow network.
#[tokio::test]
async fn close_waits_until_thousands_of_pending_releases_reach_a_slow_node() {
    let server = RedisServer::start().await.unwrap();
    let proxy = Proxy::start(server.addr()).await;
    let url = format!("redis://{}", proxy.addr());
    let redlock = Redlock::builder()
        .nodes([url])
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .node_timeout(NODE_TIMEOUT);
    let redlock = redlock.restart_guard(RestartGuard::Off).build().unwrap();
    let mut guards = Vec::new();
    for key in 0..3_000 {
        guards.push(
            redlock
                .try_lock(key.to_string())
                .renew(false)
                .await
                .unwrap(),
        );
    }
    proxy.set(Mode::BlackHole);
    drop(guards);
    proxy.reset_connections();
    proxy.set(Mode::Delay(millis(20)));
    assert!(redlock.close(PATIENCE).await);
    assert_eq!(
        lock_keys(std::slice::from_ref(&server)).await,
        Vec::<String>::new()
    );
}
