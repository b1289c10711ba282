//! Servers that refuse requests, for a while or for ever.

use std::time::Instant;

use redlock::{Cause, LockError, NodeFailure, Redlock, RestartGuard};
use testkit::{Port, RedisServer};

use crate::support::{SECOND, command, connected, millis, over};

/// The failed nodes in the error of a lock that does not wait.
async fn given_up(redlock: &Redlock, resource: &[&str]) -> Vec<NodeFailure> {
    let started = Instant::now();
    let error = redlock.lock(resource).wait(None).await.unwrap_err();
    assert!(
        started.elapsed() < 8 * SECOND,
        "after {:?}: {error}",
        started.elapsed()
    );
    let LockError::Unavailable { nodes, .. } = error else {
        panic!("{error:?}")
    };
    nodes
}

#[tokio::test]
async fn a_wrong_password_ends_the_wait_at_once() {
    let servers = RedisServer::fleet(3).await.unwrap();
    for server in &servers {
        command(
            server,
            &[
                "ACL", "SETUSER", "locks", "on", ">right", "~*", "&*", "+@all",
            ],
        )
        .await;
    }
    let over = |passwords: [&str; 3]| {
        let url = |(server, password): (&RedisServer, &str)| {
            format!("redis://locks:{password}@{}", server.addr())
        };
        let urls: Vec<_> = servers.iter().zip(passwords).map(url).collect();
        Redlock::builder()
            .nodes(urls)
            .restart_guard(RestartGuard::Off)
            .node_timeout(2 * SECOND)
            .build()
            .unwrap()
    };
    let nodes = given_up(&over(["wrong", "wrong", "right"]), &["job"]).await;
    assert!(
        nodes.len() == 2 && nodes.iter().all(|node| node.cause == Cause::Auth),
        "{nodes:?}"
    );
    over(["wrong", "right", "right"])
        .lock("job")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}

#[tokio::test]
async fn a_user_without_permission_for_the_key_ends_the_wait_at_once() {
    let server = RedisServer::start().await.unwrap();
    command(
        &server,
        &[
            "ACL",
            "SETUSER",
            "locks",
            "on",
            ">pw",
            "~app:*",
            "~redlock:*",
            "&*",
            "+@all",
        ],
    )
    .await;
    let builder = Redlock::builder().nodes([format!("redis://locks:pw@{}", server.addr())]);
    let redlock = builder
        .restart_guard(RestartGuard::Off)
        .node_timeout(2 * SECOND)
        .build()
        .unwrap();
    redlock
        .lock("app:job")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    assert_eq!(given_up(&redlock, &["job"]).await[0].cause, Cause::Auth);
}

#[tokio::test]
async fn a_sentinel_in_the_place_of_a_node_ends_the_wait_at_once() {
    let (folder, port) = (tempfile::tempdir().unwrap(), Port::draw().unwrap());
    let settings = folder.path().join("sentinel.conf");
    std::fs::write(
        &settings,
        format!("bind 127.0.0.1\nport {}\n", port.number()),
    )
    .unwrap();
    let mut sentinel = tokio::process::Command::new("redis-server");
    sentinel
        .arg(&settings)
        .arg("--sentinel")
        .stdout(std::process::Stdio::null())
        .kill_on_drop(true);
    let _sentinel = sentinel.spawn().unwrap();
    let url = format!("redis://127.0.0.1:{}", port.number());
    let redlock = Redlock::builder()
        .nodes([url])
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    let nodes = given_up(&redlock, &["job"]).await;
    assert!(
        nodes[0].detail.to_lowercase().contains("unknown command"),
        "{nodes:?}"
    );
}

/// Two of three nodes refuse, and work again while a lock waits.
#[tokio::test]
async fn a_refusal_that_passes_is_named_in_the_words_of_the_server_and_waited_for() {
    for (setting, value, usual, words) in [
        ("maxmemory", "1", "0", "OOM"),
        ("min-replicas-to-write", "1", "0", "NOREPLICAS"),
    ] {
        let servers = RedisServer::fleet(3).await.unwrap();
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
            .filter(|text| text.contains("refuses to write") && text.contains(words));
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
async fn a_server_with_too_many_clients_is_no_wrong_password() {
    let server = RedisServer::builder()
        .arg("--requirepass")
        .arg("right")
        .start()
        .await
        .unwrap();
    command(&server, &["CONFIG", "SET", "maxclients", "1"]).await;
    let _only = tokio::net::TcpStream::connect(server.addr()).await.unwrap();
    tokio::time::sleep(millis(100)).await;
    let builder = Redlock::builder().nodes([format!("redis://:right@{}", server.addr())]);
    let redlock = builder.restart_guard(RestartGuard::Off).build().unwrap();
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

#[tokio::test]
async fn a_preflight_leaves_no_key() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = over(&servers).build().unwrap();
    assert!(redlock.preflight().await.has_quorum());
    assert!(redlock.close(5 * SECOND).await);
    for server in &servers {
        assert_eq!(server.keys("*").await, ["redlock:max_ttl"]);
    }
}
