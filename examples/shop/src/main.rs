//! A shop with `stock` as a library: a delivery arrives, twenty buyers want its ten shirts, and the
//! mugs are counted. Meanwhile a task follows the change feed, as a search index would.
//!
//! Run it with `cargo run -p shop`. It needs no server.

use std::collections::BTreeMap;
use std::time::Duration;

use stock::{ChangeCursor, Code, Error, Inventory, Sku};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// If an order is not paid within this time, its units become available again.
const TIME_TO_PAY: Duration = Duration::from_mins(15);

/// How long the follower waits for a change before it asks again.
const FEED_WAIT: Duration = Duration::from_secs(30);

/// The follower's copy of the stock. A real one stores both fields in one transaction, with the
/// cursor as text.
#[derive(Default)]
struct SearchIndex {
    available: BTreeMap<Sku, u64>,
    cursor: ChangeCursor,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?;
    let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    let inventory = Inventory::builder(&url).open().await?;
    let (index, mut index_reader) = watch::channel(SearchIndex::default());
    let follower = tokio::spawn(follow_changes(inventory.clone(), index));

    inventory.create_all([("TEE-M", 0), ("MUG", 0)]).await?;
    let delivery = inventory.basket().add([("TEE-M", 10), ("MUG", 50)]);
    delivery.reference("D-7").request_id("delivery-7").await?;

    let placed = sell_to_twenty_buyers(&inventory).await?;
    println!("{} of 20 orders were placed", placed.len());
    cancel_one_and_ship_the_rest(&inventory, placed).await?;

    // Read the stock before you count. If a mug is shipped meanwhile, the count is rejected.
    let expected = inventory.get("MUG").await?.stock();
    let count = inventory.count("MUG", 40).expected(expected);
    let mugs = count.request_id("count-1").await?;
    println!("{} of {expected} mugs were found", mugs.stock());

    let end = inventory.latest_cursor().await?;
    for (sku, units) in &index_reader
        .wait_for(|index| index.cursor == end)
        .await?
        .available
    {
        println!("{sku}: {units} left");
    }
    follower.abort();
    inventory.close().await;
    Ok(())
}

/// Returns the ids of the orders that were placed.
async fn sell_to_twenty_buyers(inventory: &Inventory) -> Result<Vec<String>, Error> {
    let mut buyers = JoinSet::new();
    for buyer in 1..=20 {
        let id = format!("order-{buyer}");
        buyers.spawn(place_order_unless_sold_out(inventory.clone(), id));
    }
    let results = buyers.join_all().await.into_iter();
    results.filter_map(Result::transpose).collect()
}

/// Orders a shirt and a mug, all or nothing. Returns the order's id, or `None` if an item is sold
/// out.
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

async fn cancel_one_and_ship_the_rest(
    inventory: &Inventory,
    mut ids: Vec<String>,
) -> Result<(), Error> {
    if let Some(id) = ids.pop() {
        let order = inventory.order(&id);
        order.cancel().request_id(format!("{id}-cancelled")).await?;
    }
    for id in ids {
        let order = inventory.order(&id);
        // Payment providers may report a payment twice. With the same request id, it counts once.
        for _ in 0..2 {
            let payment = order.reserve().lines([("MUG", 1), ("TEE-M", 1)]);
            payment.request_id(format!("{id}-paid")).await?;
        }
        order.deduct().request_id(format!("{id}-shipped")).await?;
    }
    Ok(())
}

/// Keeps the index up to date, from the first change on. Waits for the end of any outage.
async fn follow_changes(
    inventory: Inventory,
    index: watch::Sender<SearchIndex>,
) -> Result<(), Error> {
    loop {
        let cursor = index.borrow().cursor.clone();
        match inventory.changes(&cursor, FEED_WAIT).await {
            Ok(page) => index.send_modify(|index| {
                for change in page.items {
                    if let Some(sku) = change.sku {
                        index
                            .available
                            .insert(sku, change.item.entry.after.available());
                    }
                }
                index.cursor = page.next;
            }),
            Err(error) => match error.retry_after() {
                Some(pause) => tokio::time::sleep(pause).await,
                None => return Err(error),
            },
        }
    }
}
