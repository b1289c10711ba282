//! Several resources under one lock, all or nothing.
//!
//! If an order for two items held one while waiting for the other, two orders could deadlock. With
//! one lock on both, the order of the names makes no difference.
//!
//! Run it with `cargo run -p examples --example several`. Set `REDLOCK_NODES` to use your own
//! nodes.

mod nodes;

use std::time::Duration;

use nodes::Nodes;
use redlock::{LockError, Redlock};
use tokio::time::sleep;

const ORDERS_PER_CUSTOMER: u32 = 10;

/// The result of the example.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LessonResult {
    /// How many orders of both customers succeeded.
    pub(crate) orders: u32,
    /// Whether one item of the pair stayed free while the other was locked.
    pub(crate) other_is_free: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let LessonResult {
        orders,
        other_is_free,
    } = lesson().await?;
    println!("{orders} orders; the other item stayed free: {other_is_free}");
    Ok(())
}

pub(crate) async fn lesson() -> anyhow::Result<LessonResult> {
    let nodes = Nodes::from_env_or_start().await?;
    // Two lock managers, as in two processes.
    let (one, two) = (nodes.builder().build()?, nodes.builder().build()?);
    let there = tokio::spawn(place_orders(one.clone(), ["item:1", "item:2"]));
    let back = tokio::spawn(place_orders(two.clone(), ["item:2", "item:1"]));
    let orders = there.await?? + back.await??;

    let held = one.lock("item:1").await?;
    match two.try_lock(["item:1", "item:2"]).await {
        Err(LockError::Contended { .. }) => println!("item:1 is taken, so neither is locked"),
        Err(error) => return Err(error.into()),
        Ok(_) => anyhow::bail!("two holders at once"),
    }
    // This succeeds at once, because the failed attempt has released its keys.
    let other_is_free = two
        .lock("item:2")
        .wait(Duration::from_secs(5))
        .await
        .is_ok();
    held.release().await?;

    one.close(Duration::from_secs(1)).await;
    two.close(Duration::from_secs(1)).await;
    Ok(LessonResult {
        orders,
        other_is_free,
    })
}

async fn place_orders(redlock: Redlock, items: [&str; 2]) -> anyhow::Result<u32> {
    for _ in 0..ORDERS_PER_CUSTOMER {
        let guard = redlock.lock(items).await?;
        sleep(Duration::from_millis(2)).await;
        guard.release().await?;
    }
    Ok(ORDERS_PER_CUSTOMER)
}
