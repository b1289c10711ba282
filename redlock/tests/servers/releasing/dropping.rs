//! Guards and futures that are dropped in difficult moments: outside of a runtime, or after its
//! end.

use testkit::{PATIENCE, RedisServer};
use tokio::runtime::Runtime;

use crate::support::{LONG_TTL, builder_for, lock_keys};

#[test]
fn a_guard_dropped_outside_a_runtime_releases() {
    let runtime = Runtime::new().unwrap();
    let servers = runtime.block_on(RedisServer::fleet(3)).unwrap();
    let redlock = builder_for(&servers)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    let guard = runtime
        .block_on(redlock.lock("order:42").into_future())
        .unwrap();
    assert!(guard.is_valid());
    drop(guard);
    runtime.block_on(async {
        assert!(redlock.close(PATIENCE).await);
        assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
    });
}

#[test]
fn a_guard_dropped_after_its_runtime_has_ended_releases_its_lock() {
    let runtime = Runtime::new().unwrap();
    let servers = runtime.block_on(RedisServer::fleet(1)).unwrap();
    let inner = Runtime::new().unwrap();
    let redlock = builder_for(&servers)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    let guard = inner
        .block_on(redlock.lock("order:42").into_future())
        .unwrap();
    drop(inner);
    assert_eq!(runtime.block_on(lock_keys(&servers)), ["order:42"]);
    drop(guard);
    assert!(runtime.block_on(redlock.close(PATIENCE)));
    assert_eq!(runtime.block_on(lock_keys(&servers)), [""; 0]);
}

#[tokio::test]
async fn a_dropped_manager_still_delivers_its_releases() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = builder_for(&servers)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    let guard = redlock.lock("order:42").await.unwrap();
    drop(redlock);
    assert!(guard.is_valid(), "a guard keeps what it needs");
    drop(guard);
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

/// The last release of a manager may be sent at the moment in which its connection is tested.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn managers_dropped_with_their_guards_leave_no_key() {
    let servers = RedisServer::fleet(3).await.unwrap();
    for manager in 0..500 {
        drop(
            builder_for(&servers)
                .ttl(LONG_TTL)
                .max_ttl(LONG_TTL)
                .build()
                .unwrap()
                .try_lock(manager.to_string())
                .await
                .unwrap(),
        );
    }
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

#[test]
fn a_release_is_delivered_after_the_runtime_of_its_connection_has_ended() {
    let (first, second) = (Runtime::new().unwrap(), Runtime::new().unwrap());
    let servers = second.block_on(RedisServer::fleet(1)).unwrap();
    let redlock = builder_for(&servers)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    let guard = first
        .block_on(redlock.lock("order:42").into_future())
        .unwrap();
    drop(first);
    drop(guard);
    second.block_on(async {
        assert!(redlock.close(PATIENCE).await);
        assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
    });
}
