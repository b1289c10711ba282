//! Instances with different values of `STOCK_LOCK_TTL`.

use futures_util::future::join_all;
use rustix::process::Signal;
use serde_json::json;
use testkit::eventually;

use crate::support::shop::{Pair, Shop, keep_hot, until_forwarded};

/// Returns the milliseconds that a lease has left on the first lock node, as soon as that node has
/// the lease.
async fn millis_left(shop: &Shop, name: &str) -> i64 {
    let client = redis::Client::open(shop.nodes[0].url()).unwrap();
    let node = client.get_multiplexed_async_connection().await.unwrap();
    let left = std::cell::Cell::new(0);
    eventually(async || {
        let mut command = redis::cmd("PTTL");
        left.set(
            command
                .arg(name)
                .query_async(&mut node.clone())
                .await
                .unwrap(),
        );
        left.get() > 0
    })
    .await;
    left.get()
}

#[tokio::test(flavor = "multi_thread")]
async fn instances_with_the_longest_and_shortest_lock_ttl_sell_side_by_side() {
    let [longest, shortest] = ["60", "2"].map(|seconds| [("STOCK_LOCK_TTL", seconds)]);
    let pair = Pair::in_shop(Shop::open().await, &longest, &shortest).await;
    let shop = &pair.shop;
    let writer_lease = shop.writer_lease().await.unwrap();
    for lease in [&writer_lease, "lock:product_stock:3:0"] {
        let left = millis_left(shop, lease).await;
        assert!((10_001..=60_000).contains(&left), "{lease}: {left}");
    }
    // Releases start only if the database has their time.
    let stored = shop.number("SELECT max_ttl_ms FROM stock_lock_nodes");
    assert_eq!(stored.await, Some(10_000));

    until_forwarded(&pair.sender.client, 1).await;
    let clients = [&pair.writer.client, &pair.sender.client].repeat(60);
    let orders = clients
        .iter()
        .map(|it| it.change(1, "lock", json!({"quantity": 1})));
    let orders = join_all(orders).await;
    let count = |status| orders.iter().filter(|it| it.status == status).count();
    assert_eq!((count(200), count(409)), (100, 20));

    let first_writer = shop.writer().await;
    let _buyer = keep_hot(&pair.sender.client, 1);
    pair.writer.service.signal(Signal::TERM);
    eventually(async || {
        let writer = shop.writer().await;
        writer.is_some() && writer != first_writer
    })
    .await;
    // The first node may be the last one to hear of the change.
    eventually(async || millis_left(shop, &writer_lease).await <= 2_000).await;
}
