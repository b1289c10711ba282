//! The delay that hung and dead nodes cause.

use std::time::{Duration, Instant};

use redlock::{Cause, LockError, Redlock};
use testkit::{RedisServer, Restart};

use crate::support::{SECOND, connected, impatient, median, millis, over, percentile, warm_up};

const ROUND: usize = 300;

/// The p99 of sequential acquisitions, each with its own key.
async fn acquire_p99(redlock: &Redlock, label: &str) -> Duration {
    let mut times = Vec::with_capacity(ROUND);
    for lock in 0..ROUND {
        let start = Instant::now();
        let guard = redlock.try_lock(format!("{label}:{lock}")).await.unwrap();
        times.push(start.elapsed());
        guard.release().await.unwrap();
    }
    // The p99 would hide two locks that wait for the node timeout of two seconds.
    assert!(
        times.iter().all(|time| *time < SECOND),
        "{label}: {:?}",
        times.iter().max()
    );
    percentile(times, 99)
}

/// Three healthy and three faulty rounds in turn. Each time, two other nodes hang.
#[tokio::test]
async fn two_hung_nodes_of_five_do_not_slow_an_acquire() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = connected(&servers).await;
    acquire_p99(&redlock, "warm").await;
    let (mut healthy, mut hung) = (Vec::new(), Vec::new());
    for round in 0..3 {
        healthy.push(acquire_p99(&redlock, "healthy").await);
        let pair = [&servers[round], &servers[round + 2]];
        for server in pair {
            server.pause().await.unwrap();
        }
        hung.push(acquire_p99(&redlock, "hung").await);
        for server in pair {
            server.resume().await.unwrap();
        }
        warm_up(&redlock).await;
    }
    assert_close(healthy, hung);
}

#[tokio::test]
async fn two_dead_nodes_of_five_do_not_slow_an_acquire() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = connected(&servers).await;
    acquire_p99(&redlock, "warm").await;
    let (mut healthy, mut dead) = (Vec::new(), Vec::new());
    for round in 0..3 {
        healthy.push(acquire_p99(&redlock, "healthy").await);
        let pair = [&servers[round], &servers[round + 2]];
        for server in pair {
            server.kill().await.unwrap();
        }
        dead.push(acquire_p99(&redlock, "dead").await);
        for server in pair {
            server.restart(Restart::Empty).await.unwrap();
        }
        warm_up(&redlock).await;
    }
    assert_close(healthy, dead);
}

fn assert_close(healthy: Vec<Duration>, faulty: Vec<Duration>) {
    let (healthy, faulty) = (median(healthy), median(faulty));
    println!("acquire p99: healthy {healthy:?}, faulty {faulty:?}");
    assert!(
        faulty <= 3 * healthy + millis(2),
        "healthy {healthy:?}, faulty {faulty:?}"
    );
}

#[tokio::test]
async fn three_dead_nodes_of_five_are_an_outage_with_each_cause() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = impatient(&servers).await;
    for server in &servers[..3] {
        server.kill().await.unwrap();
    }
    for attempt in 0..3 {
        let start = Instant::now();
        let error = redlock.try_lock("order:42").await.unwrap_err();
        assert!(
            start.elapsed() < millis(250),
            "attempt {attempt}: {:?}",
            start.elapsed()
        );
        let LockError::Unavailable { nodes, .. } = &error else {
            panic!("{error:?}")
        };
        for server in &servers[..3] {
            let failure = nodes.iter().find(|failure| failure.node == server.url());
            assert_eq!(failure.expect("named").cause, Cause::Refused, "{error}");
        }
        assert_eq!(nodes.len(), 3, "{error}");
    }
}

#[tokio::test]
async fn three_hung_nodes_of_five_are_an_outage_by_timeout() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = impatient(&servers).await;
    for server in &servers[..3] {
        server.pause().await.unwrap();
    }
    let start = Instant::now();
    let error = redlock.try_lock("order:42").await.unwrap_err();
    assert!(start.elapsed() < millis(250), "{:?}", start.elapsed());
    let LockError::Unavailable { nodes, .. } = &error else {
        panic!("{error:?}")
    };
    assert!(
        nodes.iter().all(|failure| failure.cause == Cause::Timeout),
        "{error}"
    );
    assert_eq!(nodes.len(), 3, "{error}");
}

/// One node of five accepts connections, and never answers.
#[tokio::test]
async fn the_first_lock_waits_for_a_quorum_only() {
    let servers = RedisServer::fleet(5).await.unwrap();
    servers[4].pause().await.unwrap();
    let redlock = over(&servers).node_timeout(8 * SECOND).build().unwrap();
    let asked = Instant::now();
    let guard = redlock.lock("order:42").await.unwrap();
    let waited = asked.elapsed();
    assert!(waited < SECOND, "it waited {waited:?} for the hung node");
    guard.release().await.unwrap();
}
