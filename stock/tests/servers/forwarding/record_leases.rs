//! The lease of a record makes instances wait for other programs, but not for each other.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::{join_all, select_all};
use serde_json::json;
use testkit::{PATIENCE, eventually};

use crate::support::backends::locks;
use crate::support::service::Client;
use crate::support::shop::{Pair, SENT, Shop, figure, keep_hot, until_forwarded};

const LEASE: &str = "lock:product_stock:1:0";

#[tokio::test(flavor = "multi_thread")]
async fn a_record_lease_held_by_another_program_blocks_only_that_record() {
    let pair = Pair::open().await;
    let [writer, sender] = [&pair.writer.client, &pair.sender.client];
    let _buyers = [keep_hot(writer, 1), keep_hot(sender, 1)];
    until_forwarded(sender, 1).await;
    let program = locks(&pair.shop.nodes);
    let guard = program.lock(LEASE).wait(PATIENCE).await.unwrap();

    let add = |client: &Client| {
        let client = client.clone();
        tokio::spawn(async move { client.change(1, "add", json!({"quantity": 1})).await })
    };
    let mut deliveries = [writer, sender].map(add);
    // The writer still decides the requests for another record.
    until_forwarded(sender, 2).await;
    let early = tokio::time::timeout(Duration::from_secs(1), select_all(&mut deliveries));
    assert!(early.await.is_err(), "a change has not waited for the lock");
    drop(guard);
    for delivery in join_all(deliveries).await {
        delivery.unwrap().ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_change_is_logged_with_the_fencing_token_of_its_record() {
    let pair = Pair::open().await;
    let sender = &pair.sender.client;
    let program = locks(&pair.shop.nodes);
    let token = async || {
        program
            .lock(LEASE)
            .wait(PATIENCE)
            .await
            .unwrap()
            .fence()
            .get()
    };
    let before = Cell::new(0);
    // After a stall the record is no longer busy, and the sender commits the change itself.
    eventually(async || {
        until_forwarded(sender, 1).await;
        before.set(token().await);
        let sent = figure(sender, SENT).await;
        sender.change(1, "add", json!({"quantity": 1})).await.ok();
        figure(sender, SENT).await == sent + 1.0
    })
    .await;
    let newest = "SELECT fence FROM product_stock_logs ORDER BY id DESC LIMIT 1";
    let logged = pair.shop.number(newest).await.unwrap();
    assert!(before.get() < logged && logged < token().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_does_not_wait_for_a_record_lease_held_by_another_instance() {
    let shop = Shop::open().await;
    let instances = [
        shop.instance(&[]).await,
        shop.instance(&[("STOCK_ADVERTISE", "off")]).await,
    ];
    instances[0].client.make(1, 100).await;
    let program = locks(&shop.nodes);
    let buyer = keep_hot(&instances[0].client, 1);
    let holder = async || program.inspect(LEASE).await.holder();
    let present = loop {
        eventually(async || holder().await.is_some()).await;
        if let Some(owner) = holder().await {
            break owner;
        }
    };
    drop(buyer);
    // The guard renews the lease, so a request that waited for the lease would fail.
    let _kept = program
        .lock(LEASE)
        .owner(present)
        .wait(PATIENCE)
        .await
        .unwrap();
    for instance in &instances {
        instance
            .client
            .change(1, "lock", json!({"quantity": 1}))
            .await
            .ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_waits_for_the_lease_of_the_record_that_its_order_holds_and_no_other() {
    let shop = Shop::open().await;
    let settings = [("STOCK_REQUEST_TIMEOUT", "4")];
    let (seller, fresh) = tokio::join!(shop.instance(&settings), shop.instance(&settings));
    let (seller, fresh) = (&seller.client, &fresh.client);
    let records = [0, 1].map(|id| json!({"variant_id": 1, "warehouse_id": id, "stock": 9}));
    seller
        .post("/v1/stocks", json!({"records": records}))
        .await
        .ok();
    let send = async |client: &Client, path: &str, warehouse_ids: &[u64]| {
        let mut line = json!({"variant_id": 1, "quantity": 1});
        if !warehouse_ids.is_empty() {
            line["warehouse_ids"] = json!(warehouse_ids);
        }
        let body = json!({"request_id": path, "lines": [line]});
        client.post(&format!("/v1/orders/{path}"), body).await
    };
    send(seller, "near/lock", &[0, 1]).await.ok();
    send(seller, "far/lock", &[1]).await.ok();
    send(seller, "also-far/lock", &[1]).await.ok();
    let program = locks(&shop.nodes);
    let _guard = program.lock(LEASE).wait(PATIENCE).await.unwrap();

    assert_eq!(send(seller, "near/reserve", &[0, 1]).await.status, 503);
    send(seller, "far/reserve", &[]).await.ok();
    // This instance has seen no other warehouse yet, so its first guess is wrong.
    let is_paid = async || send(fresh, "also-far/reserve", &[]).await.status == 200;
    eventually(is_paid).await;
}
