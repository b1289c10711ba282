//! Locks on a Redis Cluster. The whole cluster is one node, and each name lives on one of its
//! shards.
//!
//! `cargo run -p examples --example cluster` starts a cluster of three shards. To use your own, add
//! its URL as an argument: `redis+cluster://10.0.0.1,10.0.0.2`.

use std::time::Duration;

use futures_util::future::try_join_all;
use redlock::Redlock;
use testkit::RedisCluster;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    match std::env::args().nth(1) {
        Some(url) => lesson(&url).await,
        None => {
            let cluster = RedisCluster::start().await?;
            println!("the shards have just started, so the first locks wait about 11 s");
            lesson(&cluster.url()).await
        }
    }
}

pub(crate) async fn lesson(url: &str) -> anyhow::Result<()> {
    let redlock = Redlock::builder()
        .nodes([url])
        // By default, a cluster keeps the token counter of every name for a day.
        .remember_tokens(Duration::from_mins(10))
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
    anyhow::ensure!(
        is_released,
        "some locks were not released, and remain until they expire"
    );
    Ok(())
}
