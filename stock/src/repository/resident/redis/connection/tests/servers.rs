//! Broken connections, on a real server.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use redis::{ErrorKind, IntoConnectionInfo as _, RedisError};
use testkit::{RedisServer, eventually};

use crate::repository::resident::redis::connection::Connector;

/// Once a command has got its response on a new connection, nothing can arrive on the old one any
/// more.
#[tokio::test]
async fn a_broken_redis_connection_is_closed_before_its_replacement_is_used() {
    let redis = RedisServer::start().await.unwrap();
    let connector = Connector::new(redis.url().into_connection_info().unwrap(), None);
    let mut old = connector.get_or_connect().await.unwrap();
    old.mark_broken_if_needed(&lost());
    let new = connector.get_or_connect().await.unwrap();
    assert_eq!(new.run_id, old.run_id);
    assert_ne!(new.client_id, old.client_id);
    redis::cmd("SET")
        .arg("late")
        .arg("1")
        .query_async::<()>(&mut old.link.commands)
        .await
        .unwrap_err();
    assert!(redis.keys("late").await.is_empty());
    // Let a second caller report the old connection as broken. The new connection must stay in use.
    old.mark_broken_if_needed(&lost());
    assert_eq!(
        connector.get_or_connect().await.unwrap().client_id,
        new.client_id
    );
}

/// The client notices the end of a server before it sends anything. That tells a rejection from an
/// unknown outcome.
#[tokio::test]
async fn a_connection_to_a_killed_redis_server_is_not_reused() {
    let redis = RedisServer::start().await.unwrap();
    let connector = Connector::new(redis.url().into_connection_info().unwrap(), None);
    let old = connector.get_or_connect().await.unwrap();
    redis.kill().await.unwrap();
    eventually(async || old.link.end.is_cancelled()).await;
    assert!(
        connector
            .get_or_connect()
            .await
            .unwrap_err()
            .is_connection_refusal()
    );
}

/// After a failover the address may belong to another server, while old connections stay open.
#[tokio::test]
async fn a_redis_server_demoted_to_replica_is_not_used_until_it_is_promoted() {
    let redis = RedisServer::start().await.unwrap();
    let connector = Connector::new(redis.url().into_connection_info().unwrap(), None);
    let mut old = connector.get_or_connect().await.unwrap();
    redis
        .command(&["REPLICAOF", "127.0.0.1", "1"])
        .await
        .unwrap();
    let script = redis::Script::new("return redis.call('SET', 'a', '1')");
    let rejected: redis::RedisResult<()> = script.invoke_async(&mut old.link.commands).await;
    old.mark_broken_if_needed(&rejected.unwrap_err());
    assert!(
        connector
            .get_or_connect()
            .await
            .unwrap_err()
            .to_string()
            .contains("it is a replica")
    );
    redis.command(&["REPLICAOF", "NO", "ONE"]).await.unwrap();
    eventually(async || connector.get_or_connect().await.is_ok()).await;
}

fn lost() -> RedisError {
    (ErrorKind::Io, "the answer was lost").into()
}
