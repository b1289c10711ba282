//! Clients with different `max_ttl`. They tell each other through the nodes.

use std::time::Duration;

use redlock::{Redlock, RestartGuard};
use testkit::{RedisServer, Restart};
use tracing::Level;

use crate::support::{NODE_TIMEOUT, SECOND, builder_for, command, logs, millis, warm_up};

/// A client with a `max_ttl` of one second.
fn short(servers: &[RedisServer]) -> Redlock {
    builder_for(servers)
        .ttl(SECOND)
        .max_ttl(SECOND)
        .restart_guard(RestartGuard::MaxTtl)
        .build()
        .unwrap()
}

#[tokio::test]
async fn after_node_restarts_a_client_waits_out_another_clients_longer_max_ttl() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let long = builder_for(&servers)
        .ttl(8 * SECOND)
        .max_ttl(8 * SECOND)
        .build()
        .unwrap();
    let before = short(&servers);
    warm_up(&before).await;
    let guard = long.lock("report").renew(false).await.unwrap();
    futures_util::future::join_all(
        servers[..2]
            .iter()
            .map(|server| server.restart(Restart::Empty)),
    )
    .await;
    let after = short(&servers);
    while guard.is_valid() {
        for other in [&before, &after] {
            let lock = other.try_lock("report").await;
            assert!(
                lock.is_err() || !guard.is_valid(),
                "a second lease while the first has {:?}",
                guard.validity()
            );
        }
        tokio::time::sleep(millis(20)).await;
    }
    // The limit is an assertion: the quarantine ends about a second after the lease.
    drop(before.lock("report").wait(10 * SECOND).await.unwrap());
    let _guard = after.lock("report").wait(10 * SECOND).await.unwrap();
}

#[tokio::test]
async fn clients_with_different_max_ttl_each_log_one_warning() {
    logs::keep();
    let servers = RedisServer::fleet(1).await.unwrap();
    let node = servers[0].url();
    let (one, other) = (
        short(&servers),
        builder_for(&servers).max_ttl(60 * SECOND).build().unwrap(),
    );
    warm_up(&one).await;
    warm_up(&other).await;
    let warnings = || -> Vec<_> {
        let lines = logs::about(&node).into_iter();
        lines
            .filter(|(level, text)| {
                *level == Level::WARN && text.contains("use the same value in every client")
            })
            .collect()
    };
    testkit::eventually(async || warnings().len() == 2).await;
    tokio::time::sleep(6 * SECOND).await;
    assert_eq!(warnings().len(), 2, "{:#?}", warnings());
}

#[tokio::test]
async fn a_user_denied_the_max_ttl_key_can_lock_and_gets_one_warning() {
    logs::keep();
    let server = RedisServer::start().await.unwrap();
    let rules = "reset on >pw ~order:* ~redlock:fence:* resetchannels &redlock:released:* +script|load +evalsha +set +get +del +type \
                 +pttl +pexpire +publish +subscribe +unsubscribe +info";
    let rules: Vec<_> = rules.split_whitespace().collect();
    command(
        &server,
        &[&["ACL", "SETUSER", "locks"], &rules[..]].concat(),
    )
    .await;
    let builder = Redlock::builder().nodes([format!("redis://locks:pw@{}", server.addr())]);
    let redlock = builder
        .node_timeout(NODE_TIMEOUT)
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    redlock
        .lock("order:42")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    testkit::eventually(async || !logs::about(&server.url()).is_empty()).await;
    let lines = logs::about(&server.url());
    assert!(
        lines.len() == 1 && lines[0].1.contains("redlock:max_ttl is not permitted"),
        "{lines:?}"
    );
    assert!(redlock.preflight().await.has_quorum());
}

#[tokio::test]
async fn the_max_ttl_key_expires_and_clients_with_a_shorter_max_ttl_do_not_renew_it() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let life = async || {
        let left = command(&servers[0], &["PTTL", "redlock:max_ttl"]).await;
        let testkit::Reply::Int(left) = left else {
            panic!("{left:?}")
        };
        Duration::from_millis(u64::try_from(left).unwrap())
    };
    warm_up(&builder_for(&servers).max_ttl(60 * SECOND).build().unwrap()).await;
    let long = life().await;
    assert!(long > 110 * SECOND && long <= 120 * SECOND, "{long:?}");
    warm_up(&short(&servers)).await;
    assert!(
        life().await <= long,
        "a client with shorter leases keeps it alive"
    );
}
