//! No node keeps a key of a lock that was released, abandoned or dropped.

use std::assert_matches;
use std::time::{Duration, Instant};

use rand::RngExt;
use redlock::LockError;
use testkit::{PATIENCE, RedisServer};

use crate::support::{
    LONG_TTL, SECOND, builder_for, lock_keys, long_lived, median, millis, seeded_rng, status,
};

/// A client that drops the futures of slow nodes would fail here: it sends their acquire, but never
/// their release.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_thousand_lock_cycles_on_five_nodes_leave_no_key() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = long_lived(&servers).await;
    for cycle in 0..3_000 {
        let guard = redlock.try_lock(format!("cycle:{cycle}")).await.unwrap();
        guard.release().await.unwrap();
    }
    assert!(redlock.close(PATIENCE).await, "stragglers answer");
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lock_requests_dropped_in_flight_leave_no_key() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = builder_for(&servers)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    crate::support::warm_up(&redlock).await;
    // The first lock of a manager connects first. Here every drop must hit a round.
    redlock
        .lock("first")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    let usual = usual_time(&redlock).await;
    let mut rng = seeded_rng();
    let mut acquired = 0;
    for attempt in 0..400 {
        let patience = usual.mul_f64(rng.random_range(0.0..2.0));
        let request = redlock.try_lock(format!("dropped:{attempt}")).into_future();
        tokio::select! {
            biased;
            () = spin(patience) => {}
            guard = request => { acquired += usize::from(guard.is_ok()); }
        }
    }
    println!("{acquired} of 400 came to a guard before they were dropped");
    assert!(
        (1..400).contains(&acquired),
        "{acquired}: the drops hit acquisitions on their way"
    );
    assert!(redlock.close(PATIENCE).await, "stragglers answer");
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}

/// How long an acquisition takes on this machine, while another task spins like this test.
async fn usual_time(redlock: &redlock::Redlock) -> Duration {
    let mut times = Vec::new();
    for number in 0..20 {
        let started = Instant::now();
        let request = redlock.try_lock(format!("usual:{number}")).into_future();
        tokio::select! {
            biased;
            () = spin(30 * SECOND) => panic!("no node answers"),
            guard = request => {
                times.push(started.elapsed());
                drop(guard.unwrap());
            }
        }
    }
    median(times)
}

/// More precise than timers, which have steps of a millisecond.
async fn spin(patience: Duration) {
    let start = Instant::now();
    while start.elapsed() < patience {
        tokio::task::yield_now().await;
    }
}

/// The connection breaks while the lock is held. The release follows on the next connection.
#[tokio::test]
async fn a_release_is_delivered_when_an_unreachable_node_comes_back() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let proxy = testkit::Proxy::start(servers[0].addr()).await;
    let redlock = redlock::Redlock::builder()
        .nodes([format!("redis://{}", proxy.addr())])
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .restart_guard(redlock::RestartGuard::Off)
        .build()
        .unwrap();
    let guard = redlock.lock("order:42").renew(false).await.unwrap();
    proxy.set(testkit::Mode::BlackHole);
    drop(guard);
    proxy.reset_connections();
    proxy.set(testkit::Mode::Forward);
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

/// A late grant must be released, although its attempt has ended.
#[tokio::test]
async fn a_grant_that_comes_after_the_timeout_is_released() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = builder_for(&servers)
        .node_timeout(millis(50))
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    crate::support::warm_up(&redlock).await;
    for server in &servers {
        server.pause().await.unwrap();
    }
    let error = redlock.try_lock("order:42").await.unwrap_err();
    assert_matches!(error, LockError::Unavailable { .. });
    for server in &servers {
        server.resume().await.unwrap();
    }
    assert!(redlock.close(PATIENCE).await);
    testkit::eventually(async || lock_keys(&servers).await.is_empty()).await;
}

/// `close` must not succeed while a node still needs the release.
#[tokio::test]
async fn a_release_for_a_hung_node_makes_close_fail_and_is_delivered_later() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = builder_for(&servers)
        .node_timeout(2 * SECOND)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    let guard = redlock.lock("order:42").renew(false).await.unwrap();
    servers[0].pause().await.unwrap();
    redlock.try_lock("x").await.unwrap_err();
    let is_given_up = async || status(&redlock, &servers[0].url()).is_some();
    testkit::eventually(is_given_up).await;
    drop(guard);
    assert!(
        !redlock.close(millis(100)).await,
        "the node does not know yet"
    );
    drop(redlock);
    servers[0].resume().await.unwrap();
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

/// A server that is busy with another script refuses the release, and gets it again later.
#[tokio::test]
async fn a_release_that_a_busy_node_rejected_is_retried() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = builder_for(&servers)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    let guard = redlock.lock("order:42").renew(false).await.unwrap();
    crate::support::command(&servers[0], &["CONFIG", "SET", "lua-time-limit", "20"]).await;
    let address = servers[0].addr();
    let busy =
        tokio::spawn(
            async move { testkit::cli(address, &["EVAL", "while true do end", "0"]).await },
        );
    testkit::eventually(|| async {
        matches!(servers[0].command(&["GET", "x"]).await, Ok(testkit::Reply::Error(e)) if e.starts_with("BUSY"))
    })
    .await;
    drop(guard);
    tokio::time::sleep(millis(100)).await;
    crate::support::command(&servers[0], &["SCRIPT", "KILL"]).await;
    let _ = busy.await;
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}
