//! Nodes that may have forgotten a lease do not vote, and errors say for how long.

use std::assert_matches;
use std::time::Duration;

use redlock::{Cause, LockError, Redlock, RestartGuard, TtlProblem};
use testkit::{RedisServer, Restart};

use crate::support::{NODE_TIMEOUT, SECOND, builder_for, command, long_lived, millis};

/// A manager with the restart guard, after the quarantine of all nodes.
async fn guarded(servers: &[RedisServer], ttl: Duration) -> Redlock {
    let redlock = builder_for(servers)
        .ttl(ttl)
        .max_ttl(ttl)
        .restart_guard(RestartGuard::MaxTtl)
        .build()
        .unwrap();
    testkit::eventually(|| async {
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
async fn without_the_restart_guard_three_of_five_restarted_empty_allow_a_second_holder() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let (redlock, other) = (long_lived(&servers).await, long_lived(&servers).await);
    let guard = redlock.lock("job").renew(false).await.unwrap();
    restart_empty(&servers[..3]).await;
    testkit::eventually(|| async { other.try_lock("job").await.is_ok() }).await;
    assert!(guard.is_valid());
}

#[tokio::test]
async fn freshly_started_nodes_are_reported_as_quarantined_and_a_lock_waits_for_them() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = builder_for(&servers).ttl(4 * SECOND).max_ttl(4 * SECOND);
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
async fn one_server_under_two_urls_fails_locks_with_an_error_naming_both() {
    let servers = RedisServer::fleet(4).await.unwrap();
    let (url, port) = (servers[0].url(), servers[0].port());
    let alias = format!("redis://localhost:{port}");
    // The other three servers would be a quorum of five. But two of the five names are one server,
    // so no lock is granted.
    let redlock = Redlock::builder()
        .nodes(servers.iter().map(RedisServer::url).chain([alias.clone()]))
        .restart_guard(RestartGuard::Off)
        .node_timeout(NODE_TIMEOUT)
        .build()
        .unwrap();
    // The manager recognises two names of one server when both are connected.
    redlock.preflight().await;
    for _ in 0..3 {
        let error = redlock.try_lock("job").await.unwrap_err();
        assert_matches!(error, LockError::Unavailable { .. });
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
async fn a_nodes_demotion_and_promotion_are_detected_under_steady_traffic() {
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
    testkit::eventually(async || cause().await == Some(Cause::Replica)).await;
    command(&servers[0], &["REPLICAOF", "NO", "ONE"]).await;
    testkit::eventually(async || matches!(cause().await, Some(Cause::Quarantined { .. }))).await;
    // The limit is an assertion: the quarantine follows `max_ttl`.
    testkit::eventually_within(10 * SECOND, async || cause().await.is_none()).await;
}
