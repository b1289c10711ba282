//! A request for a lock is a future: it can be spawned and joined.

use futures_util::future::join_all;
use redlock::{Guard, LockError};
use testkit::{PATIENCE, RedisServer};
use tokio::task::JoinSet;

use crate::support::{SECOND, builder_for, connected, lock_keys, long_lived};

#[tokio::test]
async fn lock_requests_are_futures_that_can_be_spawned_and_joined_directly() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let mut guards: Vec<Result<Guard, LockError>> =
        vec![tokio::spawn(redlock.lock("a")).await.unwrap()];
    let mut set = JoinSet::new();
    set.spawn(redlock.lock("b").ttl(SECOND * 5));
    set.spawn(redlock.try_lock("c"));
    guards.extend(set.join_all().await);
    guards.extend(join_all(["d", "e"].map(|name| redlock.lock(name))).await);
    guards.push(
        tokio::time::timeout(PATIENCE, redlock.lock("f"))
            .await
            .unwrap(),
    );
    assert!(
        guards
            .iter()
            .all(|guard| guard.as_ref().is_ok_and(|guard| guard.is_valid())),
        "{guards:?}"
    );
}

#[test]
fn a_lock_request_can_be_passed_directly_to_block_on() {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let server = runtime.block_on(RedisServer::start()).unwrap();
    let redlock = builder_for(std::slice::from_ref(&server)).build().unwrap();
    assert!(runtime.block_on(redlock.lock("a")).unwrap().is_valid());
}

#[tokio::test]
async fn a_request_that_is_never_polled_locks_nothing() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = long_lived(&servers).await;
    let request = redlock.lock("a");
    drop(redlock.lock("b").await.unwrap());
    drop(request);
    assert!(redlock.close(PATIENCE).await);
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}
