//! A server that is slow, but within the node timeout.

use std::time::Duration;

use super::server::{Fate, Server};
use super::{TTL, acquire, claim, peers, send};
use crate::node::Reply;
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
    assert!(
        matches!(response, Ok(Ok(Reply::Granted { .. }))),
        "{response:?}"
    );
    server.lock().connections
}
