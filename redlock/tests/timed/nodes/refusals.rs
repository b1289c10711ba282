//! A refusal that cannot pass ends the wait at once.

use std::time::Instant;

use redlock::{Cause, LockError, NodeFailure, Redlock, RestartGuard};
use testkit::{Port, RedisServer};

use crate::support::{SECOND, command};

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
async fn a_wrong_password_fails_a_waiting_lock_at_once() {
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
async fn a_missing_acl_permission_for_the_key_fails_a_waiting_lock_at_once() {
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
async fn a_sentinel_address_given_as_a_node_fails_a_waiting_lock_at_once() {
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
    assert!(nodes[0].detail.contains("is a Sentinel"), "{nodes:?}");
}
