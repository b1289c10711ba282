//! Orders of several records follow their hot one.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use testkit::{Mode, Proxy, eventually};
use tokio_util::task::AbortOnDropHandle;

use super::shop::{RECEIVED, SOON, Shop, figure, keep_hot};
use crate::support::service::Client;

/// Locks a unit of variants 1 and 2 in eight baskets at once, again and again.
fn keep_ordering(client: &Client) -> AbortOnDropHandle<()> {
    let client = client.clone();
    let line = |variant| json!({"variant_id": variant, "operation": "lock", "quantity": 1});
    let basket = json!({"operations": [line(1), line(2)]});
    AbortOnDropHandle::new(tokio::spawn(async move {
        loop {
            let orders = (0..8).map(|_| client.post("/v1/operations", basket.clone()));
            for order in join_all(orders).await {
                order.ok();
            }
        }
    }))
}

/// The lock nodes name the writer while the basket that has asked for it is in its transaction.
#[tokio::test(flavor = "multi_thread")]
async fn an_instance_with_long_transactions_finds_the_writer_of_its_baskets() {
    let shop = Shop::open().await;
    let writer = shop.instance(&[]).await;
    let link = Proxy::start(shop.database.server().addr()).await;
    let database = shop.database.url_through(&link);
    let distant = shop.instance(&[("DATABASE_URL", &database)]).await;
    join_all([1, 2].map(|variant| writer.client.make(variant, 100_000))).await;
    link.set(Mode::Delay(Duration::from_millis(20)));
    let _buyers = [keep_hot(&writer.client, 1), keep_ordering(&distant.client)];
    eventually(SOON, async || figure(&writer.client, RECEIVED).await > 20.0).await;
}
