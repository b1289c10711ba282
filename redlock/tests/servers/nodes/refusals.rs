//! Servers that refuse requests, for a while or for ever.

use redlock::{Cause, LockError};
use testkit::RedisServer;

use crate::support::{command, connected, is_redis_6, millis, unguarded};

/// Two of three nodes refuse, and work again while a lock waits.
#[tokio::test]
async fn a_lock_reports_transient_oom_and_noreplicas_errors_and_waits_for_recovery() {
    for (setting, value, usual, words) in [
        ("maxmemory", "1", "0", "OOM"),
        ("min-replicas-to-write", "1", "0", "NOREPLICAS"),
    ] {
        let servers = RedisServer::fleet(3).await.unwrap();
        // Scripts of Redis 6.2 ignore `min-replicas-to-write`.
        if words == "NOREPLICAS" && is_redis_6(&servers[0]).await {
            continue;
        }
        let redlock = connected(&servers).await;
        for server in &servers[..2] {
            command(server, &["CONFIG", "SET", setting, value]).await;
        }
        let error = redlock.try_lock("job").await.unwrap_err();
        let LockError::Unavailable { nodes, .. } = &error else {
            panic!("{error:?}")
        };
        assert!(
            nodes
                .iter()
                .all(|node| node.cause == Cause::NotReady && node.detail.contains(words)),
            "{error}"
        );

        let preflight = redlock.preflight().await;
        assert!(!preflight.has_quorum(), "{preflight}");
        let warnings = preflight
            .warnings
            .iter()
            .filter(|text| text.contains("rejects writes") && text.contains(words));
        assert_eq!(warnings.count(), 2, "{preflight}");

        let waiting = tokio::spawn(redlock.lock("job").into_future());
        tokio::time::sleep(millis(300)).await;
        for server in &servers[..2] {
            command(server, &["CONFIG", "SET", setting, usual]).await;
        }
        waiting.await.unwrap().unwrap().release().await.unwrap();
        assert!(redlock.preflight().await.has_quorum());
    }
}

#[tokio::test]
async fn a_server_at_maxclients_is_reported_as_not_ready_and_not_as_an_auth_error() {
    let server = RedisServer::builder()
        .arg("--requirepass")
        .arg("right")
        .start()
        .await
        .unwrap();
    // The server accepts this connection before the command's, and keeps it under the lower limit.
    let _only = tokio::net::TcpStream::connect(server.addr()).await.unwrap();
    command(&server, &["CONFIG", "SET", "maxclients", "1"]).await;
    let builder = unguarded().nodes([format!("redis://:right@{}", server.addr())]);
    let redlock = builder.build().unwrap();
    let failures = async || match redlock.try_lock("job").await {
        Err(LockError::Unavailable { nodes, .. }) => nodes,
        other => panic!("{other:?}"),
    };
    let nodes = failures().await;
    assert_eq!(nodes[0].cause, Cause::NotReady, "{nodes:?}");
    assert!(
        nodes[0].detail.contains("max number of clients"),
        "{nodes:?}"
    );
}
