//! Which instance is the writer.

use std::time::Duration;

use testkit::eventually;
use tokio::time::timeout;

use crate::support::backends::locks;
use crate::support::shop::{Pair, SENT, Shop, figure, keep_hot, until_forwarded};

const IS_WRITER: &str = "stock_is_writer";

#[tokio::test(flavor = "multi_thread")]
async fn the_writer_keeps_its_lease_while_it_has_work_and_then_releases_it() {
    let mut pair = Pair::open().await;
    let name = pair.shop.writer_lease().await.unwrap();
    let lease = async |pair: &Pair| {
        let room = pair.writer.client.get("/v1/room").await.ok();
        let mut leases = room["leases"].as_array().unwrap().iter();
        let token = leases
            .find(|it| it["resource"] == *name)
            .map(|it| it["fence"].clone());
        (token, room["uptime_seconds"].as_u64().unwrap())
    };
    let buyer = keep_hot(&pair.sender.client, 1);
    until_forwarded(&pair.sender.client, 1).await;
    // From here on, all its work is forwarded.
    pair.writers_buyer = None;
    eventually(async || lease(&pair).await.0.is_some()).await;
    let (token, since) = lease(&pair).await;
    eventually(async || lease(&pair).await.1 > since + 4).await;
    assert_eq!(lease(&pair).await.0, token);
    assert_eq!(figure(&pair.writer.client, IS_WRITER).await, 1.0);
    assert_eq!(figure(&pair.sender.client, IS_WRITER).await, 0.0);
    drop(buyer);
    eventually(async || pair.shop.writer().await.is_none()).await;
    assert_eq!(figure(&pair.writer.client, IS_WRITER).await, 0.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deployment_cloned_from_a_backup_elects_its_own_writer() {
    let original = Pair::open().await;
    let number = original.shop.fact("shop").await.unwrap();
    let writer = original.shop.writer().await;
    let staging: Shop = original.shop.neighbour().await;
    crate::support::backends::migrated(&staging.database.url()).await;
    let restore = format!("INSERT INTO stock_facts VALUES ('shop', {number})");
    staging.database.query(&restore).await.unwrap();

    let staging = Pair::in_shop(staging, &[], &[]).await;
    until_forwarded(&staging.sender.client, 1).await;
    assert_ne!(staging.shop.fact("shop").await, Some(number));
    assert_eq!(original.shop.writer().await, writer);
}

/// A restore from an older backup loses the rows of the instances too.
#[tokio::test(flavor = "multi_thread")]
async fn a_deployment_that_loses_its_id_during_a_sale_elects_a_writer_again() {
    let pair = Pair::open().await;
    let buyer = keep_hot(&pair.sender.client, 1);
    until_forwarded(&pair.sender.client, 1).await;
    let former_lease = pair.shop.writer_lease().await.unwrap();
    let loss = "DELETE FROM stock_instances; DELETE FROM stock_facts WHERE name = 'shop'";
    pair.shop.database.query(loss).await.unwrap();

    // Stay well below the 30 s after which the instances renew their rows anyway.
    let registered = timeout(Duration::from_secs(20), pair.shop.registered(2));
    registered.await.expect("both register again at once");
    let program = locks(&pair.shop.nodes);
    let is_released = async || program.inspect(&*former_lease).await.holder().is_none();
    eventually(is_released).await;
    let sent =
        async || figure(&pair.sender.client, SENT).await + figure(&pair.writer.client, SENT).await;
    let before = sent().await;
    eventually(async || pair.shop.writer().await.is_some() && sent().await > before + 50.0).await;
    assert!(!buyer.is_finished(), "a request has failed");
}
