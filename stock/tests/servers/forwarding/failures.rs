//! Writers that fall silent, shut down or cannot commit, and lock nodes that fail.

use serde_json::json;
use testkit::{Mode, Port, Proxy, eventually};

use crate::support::shop::{BEGUN, Pair, SENT, SOON, Shop, figure, keep_hot, until_forwarded};

#[tokio::test(flavor = "multi_thread")]
async fn a_request_whose_reply_is_lost_is_applied_once_and_only_a_retry_is_replayed() {
    let pair = Pair::open().await;
    let sender = &pair.sender.client;
    // The sender commits a request itself if a busy machine makes the writer late. Then the test tries another.
    let written_by_sender = r#"stock_batch_requests_count{repository="redlock"}"#;
    let deliver = async |number: u64| {
        pair.link.set(Mode::Forward);
        until_forwarded(sender, 1).await;
        pair.link.set(Mode::BlackHoleReplies);
        let delivery = json!({"request_id": format!("delivery-{number}"), "quantity": 1});
        sender.change(1, "add", delivery).await
    };
    let mut deliveries = 0;
    loop {
        deliveries += 1;
        assert!(deliveries < 20, "the writer has applied no delivery");
        let written = figure(sender, written_by_sender).await;
        let record = deliver(deliveries).await.ok();
        assert_eq!(record["stock"], 100 + deliveries);
        assert_ne!(record["replayed"], true, "{record}");
        if figure(sender, written_by_sender).await == written {
            break;
        }
    }
    let retry = deliver(deliveries).await.replayed();
    assert_eq!(retry["stock"], 100 + deliveries);
    assert!(pair.sender.service.said().contains("passed over"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_that_shuts_down_forwards_to_its_successor_and_is_not_passed_over() {
    let pair = Pair::open().await;
    let buyer = keep_hot(&pair.sender.client, 1);
    until_forwarded(&pair.sender.client, 1).await;
    pair.writer.service.terminate();
    eventually(SOON, async || {
        figure(&pair.writer.client, SENT).await > 10.0
    })
    .await;
    assert!(!buyer.is_finished(), "a request has failed");
    assert!(!pair.writers_buyer.unwrap().is_finished());
    assert_eq!(pair.sender.service.said(), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_that_cannot_commit_makes_way_and_fails_no_forwarded_request() {
    let shop = Shop::open().await;
    let to_database = Proxy::start(shop.database.server().addr()).await;
    let database = shop.database.url_through(&to_database);
    let mut pair = Pair::in_shop(shop, &[("DATABASE_URL", &database)], &[]).await;
    let first_writer = pair.shop.writer().await;
    let buyer = keep_hot(&pair.sender.client, 1);
    until_forwarded(&pair.sender.client, 1).await;
    pair.writers_buyer = None;

    let closed = Port::draw().unwrap();
    to_database.lead_to(closed.addr());
    to_database.reset_connections();
    // Its own clients keep it busy.
    eventually(SOON, async || {
        let order = pair
            .writer
            .client
            .change(3, "lock", json!({"quantity": 1_000}));
        order.await;
        let writer = pair.shop.writer().await;
        writer.is_some() && writer != first_writer
    })
    .await;
    assert!(!buyer.is_finished(), "a request has failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_quorum_each_instance_commits_its_own_requests() {
    let pair = Pair::open().await;
    let sender = &pair.sender.client;
    let buyer = keep_hot(sender, 1);
    until_forwarded(sender, 1).await;
    for node in &pair.shop.nodes[..2] {
        node.kill().await.unwrap();
    }
    eventually(SOON, async || {
        let (sent, begun) = (figure(sender, SENT).await, figure(sender, BEGUN).await);
        eventually(SOON, async || figure(sender, BEGUN).await > begun + 50.0).await;
        figure(sender, SENT).await == sent
    })
    .await;
    assert!(!buyer.is_finished(), "a request has failed");
}
