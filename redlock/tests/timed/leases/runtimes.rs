//! Renewal does not depend on the runtime or the thread of the caller.

use std::time::{Duration, Instant};

use testkit::RedisServer;
use tokio::runtime::Runtime;

use crate::support::{SECOND, builder_for, lock_keys, millis};

#[test]
fn a_manager_outlives_the_runtime_of_its_first_use() {
    let servers = Runtime::new().unwrap();
    let servers = (servers.block_on(RedisServer::fleet(3)).unwrap(), servers);
    let redlock = builder_for(&servers.0).build().unwrap();
    for lock in 0..3 {
        let runtime = Runtime::new().unwrap();
        runtime.block_on(async {
            let guard = redlock
                .lock(format!("order:{lock}"))
                .ttl(SECOND)
                .await
                .unwrap();
            tokio::time::sleep(SECOND).await;
            assert!(guard.is_valid(), "it is renewed in runtime {lock} too");
            guard.release().await.unwrap();
        });
    }
}

#[test]
fn a_guard_is_still_renewed_after_the_first_runtime_of_its_manager_ends() {
    let (first, second) = (Runtime::new().unwrap(), Runtime::new().unwrap());
    let servers = second.block_on(RedisServer::fleet(1)).unwrap();
    let redlock = builder_for(&servers).build().unwrap();
    first.block_on(async {
        redlock
            .lock("first")
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
    });
    let guard = second
        .block_on(redlock.lock("second").ttl(SECOND).into_future())
        .unwrap();
    drop(first);
    second.block_on(async {
        tokio::time::sleep(2 * SECOND).await;
        assert!(guard.is_valid(), "the renewal task has moved");
    });
}

/// The only thread of the runtime does other work: first inside `block_on`, then after its end.
#[test]
fn a_guard_stays_valid_while_its_caller_blocks() {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let servers = runtime.block_on(RedisServer::fleet(3)).unwrap();
    let redlock = builder_for(&servers).build().unwrap();
    let guard = runtime.block_on(async {
        let guard = redlock.lock("job").ttl(2 * SECOND).await.unwrap();
        work_for(3 * SECOND, &guard);
        guard
    });
    work_for(3 * SECOND, &guard);
    let held = runtime.block_on(lock_keys(&servers));
    assert_eq!(held, ["job"; 3], "the nodes hold it too");
}

/// Blocks the thread, and checks the guard all the time.
fn work_for(time: Duration, guard: &redlock::Guard) {
    let started = Instant::now();
    while started.elapsed() < time {
        std::thread::sleep(millis(20));
        assert!(guard.is_valid(), "lost after {:?}", started.elapsed());
    }
}
