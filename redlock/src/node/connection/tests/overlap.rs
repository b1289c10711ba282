//! Many requests at once, for servers that are nearby or distant, and alone or among others.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use super::server::Server;
use super::{TTL, acquire, claim, peers, send};
use crate::node::connection::transport::CallLimits;
use crate::protocol::restart::RestartGuard;

/// Sends 60 requests at once to one of `nodes` servers, whose earlier responses have taken
/// `response_millis`. Returns the sizes of the calls that are sent before the first response.
async fn burst(nodes: usize, response_millis: &[u64], keys_per_call: usize) -> Vec<usize> {
    let server = Server {
        limits: CallLimits {
            calls: 128,
            keys: keys_per_call,
        },
        ..Server::new()
    };
    let (server, connection) = server.connect();
    connection.join_peers(&peers(TTL, TTL, RestartGuard::Off).with_node_count(nodes));
    let lock = |number| {
        send(
            &connection,
            acquire(&claim(&format!("job:{number}"), "value")),
        )
    };
    for &millis in response_millis {
        server.lock().delay = Box::new(move || Duration::from_millis(millis));
        lock(0).await.unwrap().unwrap();
    }

    server.lock().delay = Box::new(|| Duration::from_millis(2));
    server.lock().log.clear();
    let responses = join_all((1..=60).map(lock));
    sleep(Duration::from_millis(1)).await;
    let calls = server.lock().log.clone();
    for response in responses.await {
        response.unwrap().unwrap();
    }
    calls
        .iter()
        .map(|call| call.matches("Acquire").count())
        .collect()
}

#[tokio::test(start_paused = true)]
async fn only_a_single_nearby_server_gets_a_burst_in_shares() {
    assert_eq!(burst(1, &[0], 256).await, [20, 20]);
    assert_eq!(burst(3, &[0], 256).await, [60], "several nodes");
    assert_eq!(burst(1, &[1], 256).await, [60], "a distant node");
    assert_eq!(
        burst(1, &[0, 20], 256).await,
        [60],
        "a node that has slowed down"
    );
}

/// Requests with many keys each fill a call, as every request does here.
#[tokio::test(start_paused = true)]
async fn half_of_a_burst_is_in_flight_even_if_that_takes_many_calls() {
    assert_eq!(burst(1, &[0], 1).await, [1; 30]);
}

/// The server responds at once, so a response is ready whenever the worker looks for one.
#[tokio::test(start_paused = true)]
async fn the_worker_keeps_looking_for_notices_during_a_long_burst() {
    let server = Server {
        delay: Box::new(|| Duration::ZERO),
        ..Server::new()
    };
    let (server, connection) = server.connect();
    connection.join_peers(&peers(TTL, TTL, RestartGuard::Off).with_node_count(1));
    let lock = |_| send(&connection, acquire(&claim("job", "value")));
    join_all((0..1_000).map(lock)).await;
    let listened_at = server.lock().listened_at.clone();
    let gaps = listened_at.windows(2).map(|pair| pair[1] - pair[0]);
    assert!(gaps.max().unwrap() < 50, "{listened_at:?}");
}
