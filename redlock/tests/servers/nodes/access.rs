//! Users, passwords and permissions, and the errors about them: they name each node, and show no
//! secrets.

use std::assert_matches;

use redlock::{Cause, LockError};
use testkit::{PATIENCE, RedisServer, Sentinel};

use crate::support::users::{rules_of_the_guide, user};
use crate::support::{LONG_TTL, SECOND, command, failures, lock_keys, take_many, unguarded};

fn url(server: &RedisServer, user: &str) -> String {
    format!("redis://{user}@{}", server.addr())
}

#[tokio::test]
async fn the_documented_acl_rules_allow_locking_extending_waiting_and_releasing() {
    let server = RedisServer::start().await.unwrap();
    let url = user(&server, &rules_of_the_guide()).await;
    let redlock = unguarded()
        .nodes([&url])
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    let guard = redlock.lock(["a", "b"]).await.unwrap();
    guard.extend(LONG_TTL).await.unwrap();
    let held = redlock.inspect("a").await.to_string();
    assert!(held.contains("held by"), "{held}");
    let refused = redlock.try_lock("a").await;
    assert_matches!(refused, Err(LockError::Contended { .. }));
    let other = unguarded()
        .nodes([&url])
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    let listeners = async || {
        format!(
            "{:?}",
            command(&server, &["PUBSUB", "NUMSUB", "redlock:released:a"]).await
        )
    };
    let before = listeners().await;
    let waiting = tokio::spawn(other.lock("a").into_future());
    testkit::eventually(async || listeners().await != before).await;
    guard.release().await.unwrap();
    drop(waiting.await.unwrap().unwrap());
    // The requests of a burst share calls.
    drop(take_many(&redlock, 500).await);
    assert!(redlock.close(PATIENCE).await && other.close(PATIENCE).await);
    assert_eq!(lock_keys(std::slice::from_ref(&server)).await, [""; 0]);
    let denied = command(&server, &["ACL", "LOG"]).await;
    let asked = format!("{denied:?}");
    for needed in [
        "evalsha",
        "pttl",
        "publish",
        "pexpire",
        "script",
        "subscribe",
    ] {
        assert!(!asked.contains(needed), "{needed} was denied: {asked}");
    }
}

#[tokio::test]
async fn a_missing_acl_permission_is_reported_and_locks_work_once_it_is_granted() {
    let server = RedisServer::start().await.unwrap();
    let url = user(&server, &["~*", "+@all", "-pexpire"]).await;
    let redlock = unguarded().nodes([url]).build().unwrap();
    let nodes = failures(&redlock).await;
    assert_eq!(nodes[0].cause, Cause::Auth);
    assert!(nodes[0].detail.contains("+pexpire"), "{nodes:?}");
    command(&server, &["ACL", "SETUSER", "locks", "+pexpire"]).await;
    testkit::eventually(async || redlock.try_lock("job").await.is_ok()).await;
}

#[tokio::test]
async fn a_wrong_password_gives_an_auth_error_that_does_not_contain_the_password() {
    let server = RedisServer::builder()
        .arg("--requirepass")
        .arg("right")
        .start()
        .await
        .unwrap();
    for user in [":wr0ng", "default:wr0ng", "nobody:wr0ng"] {
        let redlock = unguarded().nodes([url(&server, user)]).build().unwrap();
        let nodes = failures(&redlock).await;
        assert_eq!(nodes[0].cause, Cause::Auth, "{nodes:?}");
        assert_eq!(nodes[0].node, format!("redis://{}", server.addr()));
        assert!(
            !format!("{nodes:?} {redlock:?}").contains("wr0ng"),
            "{nodes:?}"
        );
    }
    let redlock = unguarded()
        .nodes([format!("redis://{}", server.addr())])
        .build()
        .unwrap();
    assert_eq!(
        failures(&redlock).await[0].cause,
        Cause::Auth,
        "no password at all"
    );
    let redlock = unguarded().nodes([url(&server, ":right")]).build().unwrap();
    redlock
        .lock("order:42")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}

#[tokio::test]
async fn a_key_of_the_wrong_type_fails_only_the_node_that_has_it() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = crate::support::connected(&servers).await;
    command(&servers[0], &["HSET", "order:42", "redisson", "1"]).await;
    let guard = redlock
        .lock("order:42")
        .await
        .expect("two of three have it free");
    let inspection = redlock.inspect("order:42").await;
    let first = &inspection.nodes[0];
    assert_matches!(&first.state, redlock::NodeState::Error(f) if f.cause == Cause::WrongType, "{first}");
    guard.extend(10 * SECOND).await.unwrap();
    guard.release().await.unwrap();
    command(&servers[1], &["HSET", "order:42", "redisson", "1"]).await;
    let error = redlock.try_lock("order:42").await.unwrap_err();
    let LockError::Unavailable { nodes, .. } = &error else {
        panic!("{error:?}")
    };
    assert_eq!(nodes.len(), 2, "{error}");
    assert!(
        nodes.iter().all(|node| node.cause == Cause::WrongType),
        "{error}"
    );
    assert_eq!(
        servers[0].keys("order:42").await,
        ["order:42"],
        "it is left alone"
    );
}

#[tokio::test]
async fn locks_work_over_a_unix_socket() {
    for name in ["redis.sock", "redis -1/r.sock", ".sockets/my app/r.sock"] {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join(name);
        std::fs::create_dir_all(socket.parent().unwrap()).unwrap();
        let path = socket.to_str().unwrap();
        let builder = RedisServer::builder().arg("--unixsocket").arg(path);
        assert_locks_on(&builder.start().await.unwrap(), &format!("unix://{path}")).await;
    }
}

#[tokio::test]
async fn a_password_and_a_sentinels_service_may_have_spaces() {
    let server = RedisServer::start().await.unwrap();
    let rules = ["on", ">1234 -abcd", ">p@ss -word", "~*", "&*", "+@all"];
    command(&server, &[&["ACL", "SETUSER", "app"][..], &rules].concat()).await;
    for login in ["app:1234 -abcd", "app:p@ss -word"] {
        assert_locks_on(&server, &url(&server, login)).await;
    }
    let monitor = format!(
        "sentinel monitor \"my locks\" 127.0.0.1 {} 1",
        server.port()
    );
    let sentinel = Sentinel::start(&monitor).await.unwrap();
    let url = format!(
        "redis+sentinel://app:1234 -abcd@{}/my locks",
        sentinel.addr()
    );
    assert_locks_on(&server, &url).await;
}

async fn assert_locks_on(server: &RedisServer, url: &str) {
    let redlock = unguarded().nodes([url]).build().unwrap();
    let guard = redlock.lock("order:42").await.unwrap();
    assert_eq!(server.keys("order:42").await, ["order:42"]);
    guard.release().await.unwrap();
}

/// The runtime has one thread, so the requests that are made together share a call.
#[tokio::test]
async fn a_lock_name_denied_by_the_acl_does_not_fail_other_requests_in_its_batch() {
    let server = RedisServer::start().await.unwrap();
    let url = user(&server, &["~app:*", "~redlock:*", "+@all", "allchannels"]).await;
    let redlock = unguarded().nodes([&url]).build().unwrap();
    let released = redlock.lock("app:released").await.unwrap();
    let extended = redlock.lock("app:extended").await.unwrap();

    let (forbidden, release, extension, acquired) = tokio::join!(
        redlock.try_lock("forbidden"),
        released.release(),
        extended.extend(5 * SECOND),
        redlock.try_lock("app:acquired"),
    );
    release.unwrap();
    extension.unwrap();
    let _acquired = acquired.unwrap();
    let error = forbidden.unwrap_err().to_string();
    assert!(error.contains("`forbidden`"), "{error}");
    for (key, exists) in [("app:released", 0), ("app:acquired", 1)] {
        let found = command(&server, &["EXISTS", key]).await;
        assert_eq!(found, testkit::Reply::Int(exists), "{key}");
    }
}
