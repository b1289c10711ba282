//! Too many requests at once take longer, but none is lost.

use std::time::Instant;

use redlock::{Redlock, RestartGuard};
use testkit::{Mode, Proxy, RedisServer};

use crate::support::{
    SECOND, builder_for, count_lost, millis, take_many, warm_up, with_default_timeout,
};

/// Two commands are sent in each round trip, with all requests that came meanwhile.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn thousands_of_leases_are_renewed_over_a_slow_network() {
    let server = RedisServer::start().await.unwrap();
    let proxy = Proxy::start(server.addr()).await;
    let builder = Redlock::builder()
        .nodes([format!("redis://{}", proxy.addr())])
        .node_timeout(SECOND);
    let redlock = builder
        .ttl(4 * SECOND)
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    warm_up(&redlock).await;
    let guards = take_many(&redlock, 5_000).await;
    proxy.set(Mode::Delay(millis(20)));
    // Long enough for two renewals of each lease. Without them, it would be lost.
    tokio::time::sleep(8 * SECOND).await;
    assert_eq!(count_lost(&guards), 0, "of {}", guards.len());
}

/// Each task has its own key, and all of them ask at the same moment.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn thousands_of_simultaneous_requests_for_free_locks_all_succeed() {
    let servers = RedisServer::fleet(3).await.unwrap();
    // This is a new manager, so the test includes its first connections.
    let redlock = builder_for(&servers)
        .node_timeout(millis(50))
        .build()
        .unwrap();
    let started = Instant::now();
    let guards = take_many(&redlock, 12_000).await;
    eprintln!("{} locks after {:?}", guards.len(), started.elapsed());
    assert_eq!(count_lost(&guards), 0);
}

/// Thousands of leases, and a node that does not answer for a while. Late renewals still count.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn thousands_of_leases_survive_a_short_hang_of_their_node() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = with_default_timeout(&servers).await;
    let mut guards = Vec::new();
    for lease in 0..5_000 {
        guards.push(
            redlock
                .lock(format!("lease:{lease}"))
                .ttl(6 * SECOND)
                .await
                .unwrap(),
        );
    }
    tokio::time::sleep(SECOND).await;
    servers[0].pause().await.unwrap();
    tokio::time::sleep(millis(2_500)).await;
    servers[0].resume().await.unwrap();
    tokio::time::sleep(4 * SECOND).await;
    let lost = guards.iter().filter(|guard| !guard.is_valid()).count();
    assert_eq!(lost, 0, "of {} leases", guards.len());
}
