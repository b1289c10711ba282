//! Services that differ from a plain Redis server: clusters of one shard, and services that leave
//! out fields or commands.

use std::assert_matches;

use futures_util::future::try_join_all;
use redlock::{LockError, Redlock, RestartGuard};
use testkit::{PATIENCE, RedisCluster, RedisServer};
use tracing::Level;

use crate::support::managed::{rewriting_proxy, sharded_database};
use crate::support::{
    LONG_TTL, NODE_TIMEOUT, SECOND, assert_quarantined_after_restart, builder_for, command,
    lock_keys, logs, unguarded, warm_up,
};

/// Three clusters of one shard each, as managed services offer them.
async fn clusters_of_one_shard() -> Vec<RedisServer> {
    let starting = (0..3).map(|_| RedisCluster::single_shard());
    try_join_all(starting).await.unwrap()
}

#[tokio::test]
async fn a_cluster_of_one_shard_works_as_a_plain_server() {
    let servers = clusters_of_one_shard().await;
    let redlock = builder_for(&servers)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    warm_up(&redlock).await;
    for order in 0..100 {
        // The guard is dropped, so its release travels with the next acquire.
        drop(redlock.try_lock(format!("order:{order}")).await.unwrap());
    }
    let all = futures_util::future::join_all(
        (0..200).map(|order| redlock.lock(format!("order:{order}")).into_future()),
    );
    let guards: Vec<_> = all.await.into_iter().map(Result::unwrap).collect();
    futures_util::future::join_all(guards.iter().map(|guard| guard.extend(LONG_TTL)))
        .await
        .into_iter()
        .for_each(Result::unwrap);
    drop(guards);
    redlock
        .lock(["user:{7}:a", "user:{7}:b"])
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    assert!(redlock.preflight().await.has_quorum());

    let error = redlock.lock(["a", "b"]).await.unwrap_err();
    assert_matches!(error, LockError::Unavailable { .. });
    assert!(
        error.to_string().contains("need a common hash tag"),
        "{error}"
    );
    assert!(redlock.close(PATIENCE).await);
}

#[tokio::test]
async fn a_sharded_database_causes_no_crossslot_errors_after_the_first_batch() {
    let (server, proxy) = sharded_database().await;
    let url = format!("redis://{}", proxy.addr());
    let redlock = unguarded()
        .nodes([url])
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    let burst = async |prefix: &str| -> Vec<_> {
        let requests = (0..30).map(|number| redlock.try_lock(format!("{prefix}:{number}")));
        try_join_all(requests).await.unwrap()
    };
    let mut guards = burst("first").await;

    // The node also remembers it on its next connection, which first tries the keys of the floor.
    command(&server, &["CLIENT", "KILL", "TYPE", "normal"]).await;
    warm_up(&redlock).await;
    command(&server, &["CONFIG", "RESETSTAT"]).await;
    guards.extend(burst("second").await);
    let renewals = guards.iter().map(|guard| guard.extend(LONG_TTL));
    try_join_all(renewals).await.unwrap();
    let errors = command(&server, &["INFO", "errorstats"]).await;
    assert!(!errors.text().unwrap().contains("CROSSSLOT"), "{errors:?}");

    assert_eq!(redlock.preflight().await.warnings, [""; 0]);
    assert_eq!(redlock.list("first:").await.unwrap().locks.len(), 30);
    let error = redlock.lock(["a", "b"]).await.unwrap_err().to_string();
    assert!(error.contains("need a common hash tag"), "{error}");
    drop(guards);
    assert!(redlock.close(PATIENCE).await);
    assert_eq!(lock_keys(&[server]).await, [""; 0]);
}

#[tokio::test]
async fn locks_work_with_one_warning_on_a_server_that_denies_info_client_and_hello() {
    logs::keep();
    // No ACL can forbid HELLO.
    let builder = RedisServer::builder().arg("--rename-command");
    let server = builder.arg("HELLO").arg("HI").start().await.unwrap();
    for refused in ["-info", "-client"] {
        command(&server, &["ACL", "SETUSER", "default", refused]).await;
    }
    let redlock = builder_for(std::slice::from_ref(&server))
        .restart_guard(RestartGuard::MaxTtl)
        .ignore_lost_keys(true)
        .build()
        .unwrap();
    for order in 0..10 {
        redlock
            .lock(format!("order:{order}"))
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
        command(&server, &["SCRIPT", "FLUSH"]).await;
    }
    let lines = logs::about(&server.url());
    assert!(
        lines.len() == 1 && lines[0].0 == Level::WARN && lines[0].1.contains("cannot be detected"),
        "{lines:?}"
    );
}

#[tokio::test]
async fn restarts_of_a_service_without_a_run_id_are_noticed() {
    let server = RedisServer::start().await.unwrap();
    let renamed = &[
        ("run_id:", "xun_id:"),
        ("server_time_usec:", "xerver_time_usec:"),
        ("redis_version:", "xedis_version:"),
        ("maxmemory_policy:", "xaxmemory_policy:"),
    ];
    let proxy = rewriting_proxy(&server, renamed).await;
    let url = format!("redis://{}", proxy.addr());
    let builder = Redlock::builder()
        .nodes([&url])
        .ttl(SECOND)
        .max_ttl(SECOND)
        // Otherwise the marker would reveal the restart too.
        .ignore_lost_keys(true)
        .node_timeout(NODE_TIMEOUT);
    let redlock = builder.build().unwrap();
    assert!(redlock.ready(PATIENCE).await, "{:?}", redlock.node_status());
    // Uptimes are whole seconds. So the restart of a younger server might not be noticed.
    tokio::time::sleep(3 * SECOND).await;
    drop(redlock.try_lock("job").await.unwrap());
    assert_quarantined_after_restart(&redlock, &server).await;
}
