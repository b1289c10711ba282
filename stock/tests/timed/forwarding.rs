//! Forwarding to a writer that responds in time. A sender waits only a second for it, and then logs
//! a warning and commits its requests itself.

use rustix::process::Signal;
use serde_json::json;
use testkit::eventually;

use crate::support::shop::{Pair, RECEIVED, SENT, figure, keep_hot, until_forwarded};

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
async fn a_writer_that_shuts_down_forwards_to_its_successor_without_errors() {
    let pair = Pair::open().await;
    let buyer = keep_hot(&pair.sender.client, 1);
    until_forwarded(&pair.sender.client, 1).await;
    pair.writer.service.signal(Signal::TERM);
    eventually(async || figure(&pair.writer.client, SENT).await > 10.0).await;
    assert!(!buyer.is_finished(), "a request has failed");
    assert!(!pair.writers_buyer.unwrap().is_finished());
    assert_eq!(pair.sender.service.log(), "");
}
