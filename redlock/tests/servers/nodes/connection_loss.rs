//! Connections that are idle, closed or stalled.

use std::time::Duration;

use redlock::{Cause, LockError, Redlock, RestartGuard};
use testkit::{PATIENCE, Proxy, RedisServer};

use crate::support::{
    LONG_TTL, NODE_TIMEOUT, SECOND, command, commands_run, connected, is_redis_6, logs, millis,
    status, with_default_timeout,
};

/// The kernel's code for a connection with a keep-alive timer.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn idle_connections_to_nodes_have_tcp_keepalive_enabled() {
    const KEEPALIVE: &str = "02:";
    let server = RedisServer::start().await.unwrap();
    let redlock = connected(std::slice::from_ref(&server)).await;
    let node = redlock::RedisNode::from_client(redis::Client::open(server.url()).unwrap());
    let of_a_client = crate::support::unguarded().node(node).build().unwrap();
    crate::support::warm_up(&of_a_client).await;
    let to = format!("0100007F:{:04X}", server.port());
    let timers = || -> Vec<String> {
        let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
        let lines = table
            .lines()
            .map(|line| line.split_whitespace().collect::<Vec<_>>());
        // Remote address, state (01: established), timer.
        lines
            .filter(|words| words[2] == to && words[3] == "01")
            .map(|words| words[5].to_owned())
            .collect()
    };
    testkit::eventually(async || {
        let timers = timers();
        timers.len() == 2 && timers.iter().all(|timer| timer.starts_with(KEEPALIVE))
    })
    .await;
    redlock
        .lock("order:42")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}

/// The server closes idle connections, as some servers are configured to do.
#[tokio::test]
async fn a_connection_that_the_server_closed_is_replaced_before_it_is_needed() {
    let server = RedisServer::start().await.unwrap();
    let redlock = connected(std::slice::from_ref(&server)).await;
    command(
        &server,
        &["CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"],
    )
    .await;
    // Redis 6.2 does not count subcommands.
    let name = if is_redis_6(&server).await {
        "script"
    } else {
        "script|load"
    };
    let loaded = async || commands_run(&server, name).await == 2;
    testkit::eventually(loaded).await;
    drop(
        redlock
            .try_lock("order:42")
            .await
            .expect("the connection is a new one"),
    );
}

/// A server with a timeout, or a load balancer, closes a connection just when a lock is requested.
#[tokio::test]
async fn a_reset_of_idle_connections_fails_no_lock_and_logs_no_warning() {
    logs::keep();
    let servers = RedisServer::fleet(3).await.unwrap();
    let mut proxies = Vec::new();
    for server in &servers {
        proxies.push(Proxy::start(server.addr()).await);
    }
    let urls: Vec<_> = proxies
        .iter()
        .map(|proxy| format!("redis://{}", proxy.addr()))
        .collect();
    let builder = Redlock::builder()
        .nodes(&urls)
        .node_timeout(NODE_TIMEOUT)
        .restart_guard(RestartGuard::Off);
    let redlock = builder.ttl(LONG_TTL).max_ttl(LONG_TTL).build().unwrap();
    crate::support::warm_up(&redlock).await;
    for round in 0..12 {
        tokio::time::sleep(millis(600)).await;
        proxies.iter().for_each(Proxy::reset_connections);
        if round % 3 > 0 {
            tokio::time::sleep(Duration::from_micros(100 * round)).await;
        }
        let guard = redlock
            .try_lock("order:42")
            .await
            .expect("the connection was idle");
        crate::support::warm_up(&redlock).await;
        proxies.iter().for_each(Proxy::reset_connections);
        guard.release().await.unwrap();
    }
    assert!(redlock.close(PATIENCE).await);
    testkit::eventually(async || crate::support::lock_keys(&servers).await.is_empty()).await;
    for url in &urls {
        assert!(logs::about(url).is_empty(), "{:?}", logs::about(url));
    }
}

/// If a node hangs for longer than its connection is kept, the client connects again when it runs
/// again.
#[tokio::test]
async fn a_connection_that_stalls_is_given_up_and_replaced() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = with_default_timeout(&servers).await;
    servers[0].pause().await.unwrap();
    let cause = || async {
        match redlock.try_lock("order:42").await.unwrap_err() {
            LockError::Unavailable { nodes, .. } => nodes[0].clone(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(cause().await.cause, Cause::Timeout);
    // Later the node counts as down, and requests fail without waiting for the node timeout.
    testkit::eventually(async || status(&redlock, &servers[0].url()).is_some()).await;
    assert!(!cause().await.detail.contains("node_timeout"));
    servers[0].resume().await.unwrap();
    redlock
        .lock("order:42")
        .wait(10 * SECOND)
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}
