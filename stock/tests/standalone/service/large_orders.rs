//! The lines of waiting requests count towards the memory for bodies.

use std::time::Duration;

use serde_json::{Value, json};
use stock::StockKey;
use testkit::eventually;
use tokio::task::JoinSet;

use crate::support::own_process::own_process;
use crate::support::service::{Client, Running};

/// The number of changes that wait or run.
async fn under_way(client: &Client) -> usize {
    let metrics = client.get("/metrics").await.ok();
    let mut lines = metrics.as_str().unwrap().lines();
    let count = lines.find_map(|line| line.strip_prefix("stock_requests_under_way "));
    count.unwrap().parse().unwrap()
}

/// Sends requests until one is rejected. The client of each waiting request hangs up. Returns how
/// many wait.
async fn fill(client: &Client, path: &'static str, body: &Value) -> usize {
    for waiting in 0..200 {
        let mut request = JoinSet::new();
        let (sender, body) = (client.clone(), body.clone());
        request.spawn(async move { sender.post(path, body).await });
        let waits = async || under_way(client).await > waiting;
        tokio::select! {
            () = eventually(waits) => {}
            Some(response) = request.join_next() => {
                response.unwrap().is_problem(503, "overloaded");
                return waiting;
            }
        }
    }
    panic!("no request to {path} was rejected");
}

/// Returns how many such requests can wait for the lease of variant 1.
async fn capacity(path: &'static str, body: Value) -> usize {
    let running = Running::with(|it| it.request_timeout = Duration::from_mins(10)).await;
    let client = &running.client;
    client.make(1, 0).await;
    client.make(2, 100).await;
    let lease = StockKey::new(1, 0).unwrap().lock_key();
    let _other = running.instance.locks().redlock.lock(lease).await.unwrap();
    let waiting = fill(client, path, &body).await;
    let ordinary = json!({"lines": vec![json!({"variant_id": 2, "quantity": 1}); 16]});
    client.post("/v1/orders/2/lock", ordinary).await.ok();
    waiting
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_large_orders_hit_the_memory_limit_while_small_orders_still_succeed() {
    own_process!();
    let lines = vec![json!({"variant_id": 1, "quantity": 1}); 500];
    let waiting = capacity("/v1/orders/1/lock", json!({"lines": lines})).await;
    assert!((120..140).contains(&waiting), "{waiting}");
}

#[tokio::test(flavor = "multi_thread")]
async fn operations_of_waiting_baskets_count_towards_the_memory_limit() {
    own_process!();
    let operations = vec![json!({"variant_id": 1, "operation": "lock", "quantity": 1}); 1_000];
    let waiting = capacity("/v1/operations", json!({"operations": operations})).await;
    assert!((55..70).contains(&waiting), "{waiting}");
}
