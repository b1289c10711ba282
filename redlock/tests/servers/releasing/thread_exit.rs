//! A manager and its guards in a `thread_local!` are dropped after the crate's own variables.

use std::cell::RefCell;

use futures_util::FutureExt as _;
use redlock::{Guard, LockRequest, Redlock};
use testkit::{RedisServer, eventually};

use crate::support::{LONG_TTL, builder_for, lock_keys};

thread_local! {
    static KEPT: RefCell<Option<(Guard, LockRequest, Redlock)>> = const { RefCell::new(None) };
}

/// Returns a guard, and a request that gets its lease when the guard is dropped.
async fn guard_and_follower(redlock: &Redlock) -> (Guard, LockRequest) {
    let first = redlock.lock("job").await.unwrap();
    let mut second = redlock.lock("job");
    let mut third = redlock.lock("job");
    assert!((&mut second).now_or_never().is_none());
    assert!((&mut third).now_or_never().is_none());
    drop(first);
    (second.await.unwrap(), third)
}

#[tokio::test]
async fn a_thread_that_ends_releases_the_locks_in_its_thread_locals() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let builders = [builder_for(&servers), builder_for(&servers)];
    let thread = std::thread::spawn(move || {
        // Variables are dropped in the reverse order of their first use.
        KEPT.set(None);
        let [dropped_early, redlock] =
            builders.map(|builder| builder.ttl(LONG_TTL).max_ttl(LONG_TTL).build().unwrap());
        drop(dropped_early);
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let (guard, follower) = runtime.block_on(guard_and_follower(&redlock));
        KEPT.set(Some((guard, follower, redlock)));
    });
    thread.join().unwrap();
    eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}
