//! Locks in programs without async, or without tokio.

use std::cell::RefCell;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::sleep;

use redlock::{Guard, LockState, LossReason, ReleaseError};
use testkit::{Mode, PATIENCE, Proxy, RedisServer};
use tokio::runtime::Runtime;

use crate::support::{
    SECOND, builder_for, command, extended_on, lock_keys, millis, renewed, unguarded,
};

/// Servers, and the runtime that only the test needs.
fn servers() -> (Runtime, Vec<RedisServer>) {
    let runtime = Runtime::new().unwrap();
    let servers = runtime.block_on(RedisServer::fleet(3)).unwrap();
    (runtime, servers)
}

#[test]
fn a_program_without_async_holds_its_lock_until_it_drops_the_guard() {
    let (runtime, servers) = servers();
    let redlock = builder_for(&servers).build().unwrap();
    let guard = redlock.blocking_lock("job").unwrap();
    let other = builder_for(&servers).wait(millis(200)).build().unwrap();
    runtime.block_on(renewed(&guard));
    guard.renew_fast();
    runtime.block_on(extended_on(&servers[0], "job"));
    assert!(guard.is_valid());
    let refused = other.blocking_lock("job").expect_err("it is held");
    assert!(refused.is_contended(), "{refused:?}");
    drop(guard);
    drop(other.blocking_lock("job").unwrap());
    drop((redlock, other));
    assert_eq!(runtime.block_on(lock_keys(&servers)), Vec::<String>::new());
}

#[test]
fn blocking_locks_give_mutual_exclusion_between_threads() {
    let (_runtime, servers) = servers();
    let managers = [(); 2].map(|()| builder_for(&servers).build().unwrap());
    let counter = AtomicU32::new(0);
    std::thread::scope(|scope| {
        for redlock in managers.iter().cycle().take(4) {
            scope.spawn(|| {
                for _ in 0..10 {
                    let _guard = redlock.blocking_lock("job").unwrap();
                    // Without the lock, threads would overwrite each other's increments.
                    let read = counter.load(Ordering::SeqCst);
                    sleep(millis(2));
                    counter.store(read + 1, Ordering::SeqCst);
                }
            });
        }
    });
    assert_eq!(counter.into_inner(), 40);
}

/// The manager lives on, as in a `static`. So the program could end right after each guard.
#[test]
fn a_blocking_guard_deletes_its_key_before_its_drop_or_release_returns() {
    thread_local! {
        static KEPT: RefCell<Option<Guard>> = const { RefCell::new(None) };
    }
    let (runtime, servers) = servers();
    let network = runtime.block_on(Proxy::start(servers[0].addr()));
    let url = format!("redis://{}", network.addr());
    let redlock = unguarded().nodes([url]).build().unwrap();
    assert!(runtime.block_on(redlock.ready(30 * SECOND)));
    network.set(Mode::Delay(millis(50)));
    let endings: [fn(Guard); 3] = [
        |guard| guard.blocking_release().unwrap(),
        drop,
        |guard| std::thread::spawn(|| KEPT.set(Some(guard))).join().unwrap(),
    ];
    for end in endings {
        for request in [
            redlock.lock("job"),
            redlock.try_lock("job"),
            redlock.lock_shared("job"),
            redlock.lock_any(["job"]),
        ] {
            let guard = request.ttl(8 * SECOND).blocking().unwrap();
            assert!(guard.validity() < 8 * SECOND);
            assert_eq!(runtime.block_on(lock_keys(&servers)), ["job"]);
            end(guard);
            assert_eq!(runtime.block_on(lock_keys(&servers)), [""; 0]);
        }
    }
}

#[test]
fn a_blocking_release_reports_a_lost_lock() {
    let (runtime, servers) = servers();
    let redlock = builder_for(&servers[..1]).build().unwrap();
    let guard = redlock.blocking_lock("job").unwrap();
    runtime.block_on(command(&servers[0], &["DEL", "job"]));
    assert_eq!(
        guard.blocking_release(),
        Err(ReleaseError::Expired(LossReason::Quorum))
    );
}

#[test]
fn the_async_api_works_on_an_executor_other_than_tokio() {
    let (_runtime, servers) = servers();
    let redlock = builder_for(&servers).owner("me").build().unwrap();
    futures_executor::block_on(async {
        assert!(redlock.ready(30 * SECOND).await);
        assert!(redlock.preflight().await.has_quorum());
        let mut watch = redlock.watch("job");
        assert_eq!(watch.changed().await, LockState::Free);

        let guard = redlock.try_lock("job").await.unwrap();
        guard.extend(10 * SECOND).await.unwrap();
        assert_eq!(watch.changed().await.owner(), Some("me"));
        assert_eq!(redlock.inspect("job").await.holder().unwrap(), "me");
        assert_eq!(redlock.list("job").await.unwrap().locks.len(), 1);
        let waiter = redlock.lock_shared("job").wait(millis(50));
        assert!(waiter.await.unwrap_err().is_contended());
        guard.release().await.unwrap();
        assert_eq!(redlock.lock("job").run(async |_| 42).await.unwrap(), 42);

        let brief = redlock.lock("job").max_hold(millis(400)).await.unwrap();
        brief.expiring(millis(200)).await;
        assert_eq!(brief.lost().await, LossReason::MaxHold);
        drop(brief);
        assert!(redlock.close(PATIENCE).await);
    });
}

#[tokio::test]
#[should_panic(expected = "Cannot start a runtime from within a runtime")]
async fn blocking_lock_panics_when_called_from_async_code() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let _ = builder_for(&servers).build().unwrap().blocking_lock("job");
}
