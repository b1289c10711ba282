//! A replica does not vote.

use redlock::{Cause, LockError, Redlock, RestartGuard};
use testkit::{Proxy, RedisServer};

use crate::support::{SECOND, builder_for, command, status};

#[tokio::test]
async fn a_replica_does_not_vote() {
    let servers = RedisServer::fleet(2).await.unwrap();
    let port = servers[0].port().to_string();
    command(&servers[1], &["REPLICAOF", "127.0.0.1", &port]).await;
    let redlock = builder_for(&servers[1..]).build().unwrap();
    let error = redlock.try_lock("job").await.unwrap_err();
    let LockError::Unavailable { nodes, .. } = &error else {
        panic!("{error:?}")
    };
    assert_eq!(nodes[0].cause, Cause::Replica, "{error}");
    for _ in 0..10 {
        let preflight = redlock.preflight().await;
        assert!(
            preflight.nodes[0].info.is_ok() && preflight.to_string().contains("replica"),
            "{preflight}"
        );
    }
}

/// After a failover the address leads to the new primary. The old one keeps its connections.
#[tokio::test]
async fn a_client_connected_to_a_replica_reconnects_until_it_reaches_a_primary() {
    let servers = RedisServer::fleet(2).await.unwrap();
    command(
        &servers[1],
        &["REPLICAOF", "127.0.0.1", &servers[0].port().to_string()],
    )
    .await;
    let address = Proxy::start(servers[1].addr()).await;
    let builder = Redlock::builder()
        .nodes([format!("redis://{}", address.addr())])
        .restart_guard(RestartGuard::Off);
    let redlock = builder.build().unwrap();
    let is_replica = async || {
        let outcome = redlock.try_lock("job").await;
        matches!(outcome, Err(LockError::Unavailable { nodes, .. }) if nodes[0].cause == Cause::Replica)
    };
    testkit::eventually(is_replica).await;
    address.lead_to(servers[0].addr());
    testkit::eventually(|| async { redlock.try_lock("job").await.is_ok() }).await;
}

/// Both nodes were replicas when the client connected, and are promoted while it runs.
#[tokio::test]
async fn replicas_vote_some_time_after_their_promotion() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let port = servers[0].port().to_string();
    for server in &servers[1..] {
        command(server, &["REPLICAOF", "127.0.0.1", &port]).await;
    }
    let redlock = builder_for(&servers)
        .ttl(SECOND)
        .max_ttl(SECOND)
        .restart_guard(RestartGuard::MaxTtl)
        .build()
        .unwrap();
    assert!(!redlock.ready(3 * SECOND).await);
    assert_eq!(status(&redlock, &servers[1].url()), Some(Cause::Replica));
    for server in &servers[1..] {
        command(server, &["REPLICAOF", "NO", "ONE"]).await;
    }
    // The limit is an assertion: the quarantine follows `max_ttl`.
    assert!(
        redlock.ready(10 * SECOND).await,
        "{:?}",
        redlock.node_status()
    );
    drop(redlock.try_lock("job").await.unwrap());
}
