//! A node that responds late: within the node timeout, or only after a long freeze.

use std::assert_matches;
use std::time::Duration;

use tokio::time::sleep;

use super::server::{Fate, Kind, Server};
use super::{TTL, acquire, claim, peers, send};
use crate::node::{Reply, Request};
use crate::protocol::restart::RestartGuard;

#[tokio::test(start_paused = true)]
async fn a_slow_response_within_the_node_timeout_keeps_the_connection() {
    assert_eq!(connections_for_an_acquire(7, None).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_slow_load_of_the_script_within_the_node_timeout_keeps_the_connection() {
    assert_eq!(connections_for_an_acquire(3, Some(Fate::NoScript)).await, 1);
}

/// Counts the connections until a slow server has responded, with a node timeout of 20 s.
async fn connections_for_an_acquire(delay_seconds: u64, mut first_fate: Option<Fate>) -> usize {
    let server = Server {
        fate: Box::new(move || first_fate.take().unwrap_or(Fate::Runs)),
        delay: Box::new(move || Duration::from_secs(delay_seconds)),
        ..Server::new()
    };
    let (server, connection) = server.connect();
    connection.join_peers(&peers(TTL, Duration::from_secs(20), RestartGuard::Off));
    let response = send(&connection, acquire(&claim("order:42", "value"))).await;
    assert_matches!(response, Ok(Ok(Reply::Granted { .. })));
    server.lock().connections
}

#[tokio::test(start_paused = true)]
async fn a_frozen_shard_gets_its_release_although_another_shard_has_recovered_first() {
    let cluster = Server {
        kind: Kind::Cluster,
        fate: Box::new(|| Fate::Lost),
        ..Server::new()
    };
    let (cluster, connection) = cluster.connect();
    let frozen = claim("{a}1", "value");
    for claim in [&frozen, &claim("{b}1", "on another shard")] {
        send(&connection, acquire(claim))
            .await
            .unwrap()
            .unwrap_err();
    }
    let release = Request::Release {
        claim: frozen,
        notify: false,
        keep: Duration::ZERO,
        ttl: TTL,
    };
    send(&connection, release).await.unwrap().unwrap_err();
    sleep(2 * TTL).await;

    // The other shard fails once more, and then responds to a spare connection.
    let other = acquire(&claim("{b}2", "also on another shard"));
    send(&connection, other).await.unwrap().unwrap_err();
    let mut first_fate = Some(Fate::Runs);
    cluster.lock().fate = Box::new(move || first_fate.take().unwrap_or(Fate::Lost));
    sleep(TTL / 2).await;
    assert_eq!(connection.status().undelivered, 0, "`close` would wait");

    // The frozen shard wakes, and runs the acquire.
    sleep(TTL).await;
    cluster.lock().keys.insert("{a}1".into(), "value".into());
    cluster.lock().fate = Box::new(|| Fate::Runs);
    sleep(TTL / 20).await;
    assert!(cluster.lock().keys.is_empty());
}
