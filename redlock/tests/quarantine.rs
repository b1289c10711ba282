//! Nodes that may have forgotten a lease do not vote, and errors say for how long.

use std::time::Duration;

use redlock::{Cause, LockError, Redlock, RestartGuard, SimNode, TtlProblem};
use testkit::{Proxy, RedisServer, Restart};

use crate::support::{SECOND, command, connected, millis, over, status, warm_up, with_clock};

/// A manager with the restart guard, after the quarantine of all nodes.
async fn guarded(servers: &[RedisServer], ttl: Duration) -> Redlock {
    let redlock = over(servers)
        .ttl(ttl)
        .max_ttl(ttl)
        .restart_guard(RestartGuard::MaxTtl)
        .build()
        .unwrap();
    testkit::eventually(30 * SECOND, || async {
        redlock
            .preflight()
            .await
            .nodes
            .iter()
            .all(|node| node.ineligible.is_none() && node.info.is_ok())
    })
    .await;
    redlock
}

/// All nodes restart at the same time, so that enough of a lease is left for the test.
async fn restart_empty(servers: &[RedisServer]) {
    let restarts = servers.iter().map(|server| server.restart(Restart::Empty));
    futures_util::future::join_all(restarts)
        .await
        .into_iter()
        .for_each(Result::unwrap);
}

#[tokio::test]
async fn three_of_five_restarted_empty_grant_nothing_while_a_lease_is_valid() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = guarded(&servers, 4 * SECOND).await;
    let other = guarded(&servers, 4 * SECOND).await;
    let guard = redlock.lock("job").renew(false).await.unwrap();
    restart_empty(&servers[..3]).await;
    let mut tries = 0;
    while guard.is_valid() {
        match other.try_lock("job").await {
            Ok(_) => panic!("a second holder while the first is valid"),
            Err(LockError::Unavailable { nodes, .. }) => {
                tries += usize::from(
                    nodes
                        .iter()
                        .any(|n| matches!(n.cause, Cause::Quarantined { .. })),
                );
            }
            Err(LockError::Contended { .. }) => {}
            Err(other) => panic!("{other:?}"),
        }
        tokio::time::sleep(millis(50)).await;
    }
    assert!(tries > 10, "the restarted nodes were asked {tries} times");
    drop(guard);
    // The nodes vote again, and no lock is stuck.
    other
        .lock("job")
        .wait(20 * SECOND)
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    let long = other.try_lock("job").ttl(6 * SECOND).await.unwrap_err();
    let LockError::InvalidTtl {
        problem: TtlProblem::AboveMax { max_ttl },
        ..
    } = long
    else {
        panic!("{long:?}")
    };
    assert_eq!(
        max_ttl,
        4 * SECOND,
        "a longer lease than the quarantine covers is refused"
    );
}

/// The same without the guard, to show its purpose.
#[tokio::test]
async fn without_the_guard_three_of_five_restarted_empty_let_a_second_holder_in() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let (redlock, other) = (connected(&servers).await, connected(&servers).await);
    let guard = redlock
        .lock("job")
        .ttl(9 * SECOND)
        .renew(false)
        .await
        .unwrap();
    restart_empty(&servers[..3]).await;
    testkit::eventually(3 * SECOND, || async { other.try_lock("job").await.is_ok() }).await;
    assert!(guard.is_valid());
}

#[tokio::test]
async fn fresh_nodes_are_waited_for_and_said_to_be_out() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = over(&servers).ttl(4 * SECOND).max_ttl(4 * SECOND);
    let redlock = redlock.restart_guard(RestartGuard::MaxTtl).build().unwrap();
    let error = redlock.try_lock("job").await.unwrap_err();
    let LockError::Unavailable { nodes, .. } = &error else {
        panic!("{error:?}")
    };
    assert!(nodes.len() >= 2, "{error}");
    for node in nodes {
        let Cause::Quarantined { remaining } = node.cause else {
            panic!("{error}")
        };
        assert!(
            remaining <= millis(5_042),
            "ttl, drift and a second: {remaining:?}"
        );
    }
    assert!(error.to_string().contains("started recently"), "{error}");
    let preflight = redlock.preflight().await;
    assert!(!preflight.has_quorum(), "{preflight}");
    assert!(
        preflight
            .warnings
            .iter()
            .any(|w| w.contains("does not vote")),
        "{preflight}"
    );

    let early = redlock.lock("job").wait(millis(100)).await.unwrap_err();
    let LockError::TimedOut { last, .. } = &early else {
        panic!("{early:?}")
    };
    assert!(last.to_string().contains("started recently"), "{early}");
    redlock
        .lock("job")
        .wait(10 * SECOND)
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    assert!(redlock.preflight().await.has_quorum());
}

#[tokio::test]
async fn a_server_under_two_names_is_an_error_with_both() {
    let servers = RedisServer::fleet(4).await.unwrap();
    let (url, port) = (servers[0].url(), servers[0].port());
    let alias = format!("redis://localhost:{port}");
    // The other three servers would be a quorum of five. But two of the five names are one server, so no lock is
    // granted.
    let redlock = Redlock::builder()
        .nodes(servers.iter().map(RedisServer::url).chain([alias.clone()]))
        .restart_guard(RestartGuard::Off)
        .node_timeout(2 * SECOND)
        .build()
        .unwrap();
    // The manager recognises two names of one server when both are connected.
    redlock.preflight().await;
    for _ in 0..3 {
        let error = redlock.try_lock("job").await.unwrap_err();
        assert!(matches!(error, LockError::Unavailable { .. }), "{error:?}");
        let message = error.to_string();
        assert!(
            message.contains(&url) && message.contains(&alias),
            "{message}"
        );
        assert!(message.contains("the same server as"), "{message}");
    }
    let preflight = redlock.preflight().await.to_string();
    assert!(
        preflight.contains(&format!("the same server as {alias}")),
        "{preflight}"
    );
}

#[tokio::test]
async fn a_replica_does_not_vote() {
    let servers = RedisServer::fleet(2).await.unwrap();
    let port = servers[0].port().to_string();
    command(&servers[1], &["REPLICAOF", "127.0.0.1", &port]).await;
    let redlock = over(&servers[1..]).build().unwrap();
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
async fn a_node_that_is_connected_to_a_replica_looks_for_its_server_again() {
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
    testkit::eventually(30 * SECOND, is_replica).await;
    address.lead_to(servers[0].addr());
    testkit::eventually(30 * SECOND, || async {
        redlock.try_lock("job").await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn a_change_of_role_is_seen_under_steady_traffic() {
    let servers = RedisServer::fleet(2).await.unwrap();
    let redlock = guarded(&servers[..1], SECOND).await;
    // Returns only the failure. `Inspect` reaches every node, so the connection is never silent.
    let cause = async || {
        redlock.inspect("job").await;
        match redlock.try_lock("job").await {
            Err(LockError::Unavailable { nodes, .. }) => Some(nodes[0].cause.clone()),
            _ => None,
        }
    };
    let port = servers[1].port().to_string();
    command(&servers[0], &["REPLICAOF", "127.0.0.1", &port]).await;
    testkit::eventually(10 * SECOND, async || cause().await == Some(Cause::Replica)).await;
    command(&servers[0], &["REPLICAOF", "NO", "ONE"]).await;
    testkit::eventually(20 * SECOND, async || {
        matches!(cause().await, Some(Cause::Quarantined { .. }))
    })
    .await;
    testkit::eventually(10 * SECOND, async || cause().await.is_none()).await;
}

#[tokio::test]
async fn preflight_tells_what_could_drop_locks() {
    let servers = RedisServer::fleet(2).await.unwrap();
    command(
        &servers[0],
        &["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"],
    )
    .await;
    command(
        &servers[1],
        &[
            "ACL", "SETUSER", "blind", "on", ">pw", "~*", "&*", "+@all", "-info",
        ],
    )
    .await;
    let blind = format!("redis://blind:pw@{}", servers[1].addr());
    let redlock = Redlock::builder()
        .nodes([servers[0].url(), blind])
        .build()
        .unwrap();
    let preflight = redlock.preflight().await;
    let warnings = preflight.warnings.join("\n");
    assert!(warnings.contains("allkeys-lru"), "{warnings}");
    assert!(warnings.contains("INFO is not permitted"), "{warnings}");
    assert!(warnings.contains("use an odd number"), "{warnings}");
    let info = preflight.nodes[0].info.as_ref().unwrap().as_ref().unwrap();
    assert_eq!(info.run_id.as_ref().unwrap().len(), 40, "{info:?}");
    assert!(info.clock_ahead_ms.unwrap().abs() < 1_000, "{info:?}");
    assert_eq!(
        preflight.nodes[1].ineligible, None,
        "without INFO there is no quarantine"
    );
}

#[tokio::test]
async fn a_dead_node_is_told_by_preflight() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    warm_up(&redlock).await;
    servers[1].kill().await.unwrap();
    let preflight = redlock.preflight().await;
    assert!(preflight.nodes[1].info.is_err(), "{preflight}");
    assert!(preflight.has_quorum());
    assert!(
        preflight
            .warnings
            .iter()
            .any(|warning| warning.contains(&servers[1].url())),
        "{preflight}"
    );
}

/// Both nodes were replicas when the client connected, and are promoted while it runs.
#[tokio::test]
async fn replicas_vote_some_time_after_their_promotion() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let port = servers[0].port().to_string();
    for server in &servers[1..] {
        command(server, &["REPLICAOF", "127.0.0.1", &port]).await;
    }
    let redlock = over(&servers)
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
    assert!(
        redlock.ready(20 * SECOND).await,
        "{:?}",
        redlock.node_status()
    );
    redlock
        .try_lock("job")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}

/// The client cannot tell whether the node's clock was always wrong, or was changed since the start.
#[tokio::test]
async fn a_clock_two_seconds_apart_does_not_keep_old_nodes_out() {
    let server = with_clock(-2).start().await.unwrap();
    let servers = std::slice::from_ref(&server);
    let guarded = || {
        over(servers)
            .ttl(SECOND)
            .max_ttl(SECOND)
            .restart_guard(RestartGuard::MaxTtl)
            .build()
            .unwrap()
    };
    let first = guarded();
    let started = std::time::Instant::now();
    assert!(first.ready(10 * SECOND).await);
    assert!(
        started.elapsed() < 3 * SECOND,
        "max_ttl, its drift and a second: {:?}",
        started.elapsed()
    );
    tokio::time::sleep(7 * SECOND - started.elapsed()).await;
    let _guard = guarded()
        .try_lock("job")
        .await
        .expect("the node is up for longer than the wait and twice the difference");
    let preflight = guarded().preflight().await.to_string();
    assert!(
        preflight.contains("its clock differs from ours by -"),
        "{preflight}"
    );
}

/// Three in-process nodes that have just started.
fn fresh() -> redlock::Builder {
    (0..3).fold(Redlock::builder(), |builder, number| {
        let node = SimNode::new(format!("node-{number}"));
        node.stop();
        node.start(false);
        builder.node(node)
    })
}

#[tokio::test(start_paused = true)]
async fn a_lock_waits_by_default_until_fresh_nodes_vote_however_long_leases_are() {
    for max_ttl in [SECOND, 10 * SECOND, 60 * SECOND] {
        let redlock = fresh().ttl(SECOND).max_ttl(max_ttl).build().unwrap();
        redlock.lock("job").await.unwrap().release().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_program_can_wait_until_a_quorum_votes() {
    let redlock = fresh().ttl(SECOND).max_ttl(30 * SECOND).build().unwrap();
    assert!(!redlock.ready(30 * SECOND).await);
    assert!(redlock.ready(2 * SECOND).await);
    redlock
        .try_lock("job")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}
