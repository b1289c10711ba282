//! Which instance is the writer, and which requests go to it.

use serde_json::json;
use testkit::eventually;

use crate::support::backends::locks;
use crate::support::shop::{Pair, RECEIVED, SENT, Shop, figure, keep_hot, until_forwarded};

const IS_WRITER: &str = "stock_is_writer";

#[tokio::test(flavor = "multi_thread")]
async fn only_requests_with_a_busy_record_are_forwarded_to_the_writer() {
    let pair = Pair::open().await;
    let sender = &pair.sender.client;
    let line = |variant| json!({"variant_id": variant, "operation": "lock", "quantity": 1});
    let basket = async |variants: [u64; 2]| {
        let body = json!({"operations": variants.map(line)});
        sender.post("/v1/operations", body).await.ok();
    };
    for variant in 10..14 {
        sender.make(variant, 1_000).await;
    }
    // The writer has never had a request of its own for these two records.
    for variant in [1, 2] {
        until_forwarded(sender, variant).await;
    }
    eventually(async || {
        until_forwarded(sender, 1).await;
        let sent = figure(sender, SENT).await;
        basket([1, 10]).await;
        figure(sender, SENT).await > sent
    })
    .await;
    until_forwarded(sender, 1).await;
    let sent = figure(sender, SENT).await;
    basket([11, 12]).await;
    sender.change(13, "lock", json!({"quantity": 1})).await.ok();
    assert_eq!(figure(sender, SENT).await, sent);
    assert_eq!(figure(&pair.writer.client, RECEIVED).await, sent);
}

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
async fn two_deployments_on_the_same_lock_nodes_each_elect_their_own_writer() {
    let first = Pair::open().await;
    let second = Pair::in_shop(first.shop.neighbour().await, &[], &[]).await;
    // Both sell a variant 1, whose lease has the same name.
    let _buyers = [&first, &second].map(|pair| keep_hot(&pair.writer.client, 1));
    for pair in [&first, &second] {
        until_forwarded(&pair.sender.client, 1).await;
        let order = pair
            .sender
            .client
            .change(1, "lock", json!({"quantity": 100}));
        assert_eq!(order.await.ok()["locked_stock"], 100);
        assert_eq!(pair.sender.service.log(), "");
    }
    assert_ne!(first.shop.writer().await, second.shop.writer().await);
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

    let program = locks(&pair.shop.nodes);
    let is_released = async || program.inspect(&*former_lease).await.holder().is_none();
    eventually(is_released).await;
    pair.shop.registered(2).await;
    let sent =
        async || figure(&pair.sender.client, SENT).await + figure(&pair.writer.client, SENT).await;
    let before = sent().await;
    eventually(async || pair.shop.writer().await.is_some() && sent().await > before + 50.0).await;
    assert!(!buyer.is_finished(), "a request has failed");
}
