//! Locks in programs without async.

use std::thread::sleep;

use redlock::Redlock;
use testkit::RedisServer;
use tokio::runtime::Runtime;

use crate::support::{SECOND, lock_keys, millis, over};

/// Servers, and the runtime that only the test needs.
fn servers() -> (Runtime, Vec<RedisServer>) {
    let runtime = Runtime::new().unwrap();
    let servers = runtime.block_on(RedisServer::fleet(3)).unwrap();
    (runtime, servers)
}

#[test]
fn a_program_without_async_holds_its_lock_until_it_drops_the_guard() {
    let (runtime, servers) = servers();
    let redlock = over(&servers).ttl(2 * SECOND).build().unwrap();
    let guard = redlock.blocking_lock("job").unwrap();
    let other = over(&servers).wait(millis(200)).build().unwrap();
    // Twice the ttl: the lease has been renewed meanwhile.
    sleep(4 * SECOND);
    assert!(guard.is_valid());
    let refused = other.blocking_lock("job").expect_err("it is held");
    assert!(refused.is_contended(), "{refused:?}");
    drop(guard);
    drop(other.blocking_lock("job").unwrap());
    drop((redlock, other));
    assert_eq!(runtime.block_on(lock_keys(&servers)), Vec::<String>::new());
}

#[test]
fn threads_wait_for_each_other() {
    let (_runtime, servers) = servers();
    let redlock: Redlock = over(&servers).build().unwrap();
    let inside = std::sync::Mutex::new(());
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                for _ in 0..10 {
                    let _guard = redlock.blocking_lock("job").unwrap();
                    let _alone = inside.try_lock().expect("no other thread holds the lock");
                }
            });
        }
    });
}

#[tokio::test]
#[should_panic(expected = "Cannot start a runtime from within a runtime")]
async fn in_async_code_it_panics_instead_of_blocking_other_tasks() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let _ = over(&servers).build().unwrap().blocking_lock("job");
}
