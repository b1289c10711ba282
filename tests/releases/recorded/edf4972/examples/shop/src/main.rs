//! A shop with `stock` as a library: twenty buyers want ten shirts.
//!
//! Each buyer orders a shirt and a mug, all or nothing. One of the lucky ones cancels, and the
//! others pay. Run it with `cargo run -p shop`. It needs no server.

use std::time::Duration;

use stock::code::Code;
use stock::{Error, Inventory};
use tokio::task::JoinSet;

/// If an order is not paid within this time, its units become available again.
const TIME_TO_PAY: Duration = Duration::from_secs(15 * 60);

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?;
    let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    let inventory = Inventory::builder(&url).open().await?;
    inventory.create_all([("TEE-M", 10), ("MUG", 50)]).await?;

    let mut buyers = JoinSet::new();
    for buyer in 1..=20 {
        buyers.spawn(place_order_unless_sold_out(
            inventory.clone(),
            format!("order-{buyer}"),
        ));
    }
    let mut placed = Vec::new();
    for result in buyers.join_all().await {
        placed.extend(result?);
    }
    println!("{} of 20 orders were placed", placed.len());

    if let Some(id) = placed.pop() {
        let order = inventory.order(&id);
        order.unlock().request_id(format!("{id}-cancelled")).await?;
    }
    for id in placed {
        let order = inventory.order(&id);
        // Payment providers may report a payment twice. With the same request id, it counts once.
        for _ in 0..2 {
            order.reserve().request_id(format!("{id}-paid")).await?;
        }
        order.deduct().request_id(format!("{id}-shipped")).await?;
    }

    for sku in ["TEE-M", "MUG"] {
        println!("{sku}: {} left", inventory.get(sku).await?.available());
    }
    inventory.close().await;
    Ok(())
}

/// Places an order. Returns its id, or `None` if an item is sold out.
async fn place_order_unless_sold_out(
    inventory: Inventory,
    id: String,
) -> Result<Option<String>, Error> {
    let lock = inventory.order(&id).lock([("MUG", 1), ("TEE-M", 1)]);
    let lock = lock
        .expires_in(TIME_TO_PAY)
        .request_id(format!("{id}-placed"));
    match lock.await {
        Ok(_) => Ok(Some(id)),
        Err(error) if error.code() == Code::InsufficientStock => Ok(None),
        Err(error) => Err(error),
    }
}
