//! Locks on a Redis Cluster. The whole cluster is one node, and each name lives on one of its shards.
//!
//! `cargo run -p examples --example cluster` starts a cluster of three shards. To use your own, add
//! the URLs of some of its servers as arguments.

use std::time::Duration;

use futures_util::future::try_join_all;
use redis::cluster::ClusterClient;
use redlock::{RedisNode, Redlock, RestartGuard};
use testkit::RedisCluster;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let urls: Vec<_> = std::env::args().skip(1).collect();
    if urls.is_empty() {
        let cluster = RedisCluster::start().await?;
        lesson(cluster.urls()).await
    } else {
        lesson(urls).await
    }
}

pub(crate) async fn lesson(urls: Vec<String>) -> anyhow::Result<()> {
    let client = ClusterClient::builder(urls)
        // A retry by this client could run an acquire after its release.
        .retries(0)
        // Without it, a hung shard blocks the client when a slot moves.
        .response_timeout(Duration::from_secs(1))
        .build()?;
    let node = RedisNode::from_cluster_factory("cluster", move || {
        let client = client.clone();
        async move { client.get_async_connection().await }
    });
    // The restart of a shard goes unnoticed, so the restart guard could protect nothing.
    let redlock = Redlock::builder()
        .node(node)
        .restart_guard(RestartGuard::Off)
        .build()?;

    let orders = (0..100).map(|order| redlock.lock(format!("order:{order}")).into_future());
    let orders = try_join_all(orders).await?;
    println!("{} orders are locked at once", orders.len());
    drop(orders);

    // The names of one lock must be in one slot, so they share the hash tag `{7}`.
    let both = redlock.lock(["user:{7}:cart", "user:{7}:wallet"]).await?;
    println!("cart and wallet are locked with token {}", both.fence());
    both.release().await?;

    let is_released = redlock.close(Duration::from_secs(5)).await;
    anyhow::ensure!(is_released, "some locks stay until their ttl is over");
    Ok(())
}
