//! A rejected request never takes effect, however late its forwarded message reaches the writer.
//!
//! The tests play the slow network: they deliver the message themselves, at the worst moment.

use std::cell::Cell;
use std::time::Duration;

use serde_json::{Value, json};
use sqlx::{Connection as _, Executor as _, MySqlConnection};
use testkit::{Mode, PATIENCE, eventually};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::intruders::{forward, member_of};
use crate::support::service::Client;
use crate::support::shop::{Pair, SENT, Shop, figure, until_forwarded};

/// Forwards the order `late` until the writer does not give it back. Returns the reply.
async fn decided(network: &Client, units: u64, fence: u64) -> Value {
    let until_decided = async {
        loop {
            let reply = forward(network, "late", ("lock", units), fence).await.ok();
            if reply != json!(["Returned"]) {
                return reply;
            }
        }
    };
    timeout(PATIENCE, until_decided).await.unwrap()
}

/// Returns the units that are locked after an order was rejected.
async fn locked_by_a_late_message(planted_bug: &str) -> u64 {
    let pair = Pair::in_shop(Shop::open().await, &[], &[("STOCK_BUGS", planted_bug)]).await;
    let sender = &pair.sender.client;
    let network = member_of(&pair.shop, &pair.writer).await;
    let fence = Cell::new(0);
    // After a stall the record is no longer busy, and the sender forwards nothing.
    eventually(async || {
        pair.link.set(Mode::Forward);
        until_forwarded(sender, 1).await;
        fence.set(pair.shop.fact("forwarding_fence").await.unwrap_or(0));
        pair.link.set(Mode::BlackHoleRequests);
        let sent = figure(sender, SENT).await;
        let order = sender.change(1, "lock", json!({"request_id": "late", "quantity": 107}));
        order.await.is_problem(409, "insufficient_stock");
        let forwarded = figure(sender, SENT).await - sent;
        assert!(forwarded <= 1.0, "{forwarded} messages");
        forwarded > 0.0
    })
    .await;
    sender.change(1, "add", json!({"quantity": 7})).await.ok();
    decided(&network, 107, fence.get()).await;
    let locked = "SELECT locked_stock FROM product_stocks WHERE variant_id = 1";
    pair.shop.number(locked).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_request_that_arrives_after_its_rejection_changes_nothing() {
    assert_eq!(locked_by_a_late_message("").await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_late_message_test_detects_the_planted_bug_of_a_skipped_fence() {
    assert_eq!(
        locked_by_a_late_message("forwarding-fence-skipped").await,
        107
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_request_is_not_committed_if_the_fence_rises_meanwhile() {
    let pair = Pair::open().await;
    let network = member_of(&pair.shop, &pair.writer).await;
    let gate = pair.shop.gate("late").await;
    let raise = async {
        pair.shop.until_at_gate().await;
        // This would time out if the writer had the fence locked while it waits.
        let raise = "INSERT INTO stock_facts VALUES ('forwarding_fence', 1) ON DUPLICATE KEY UPDATE number = 1";
        pair.shop.database.query(raise).await.unwrap();
        gate.open().await;
    };
    let (reply, ()) = tokio::join!(decided(&network, 1, 0), raise);
    assert_eq!(reply, json!([{"OtherFence": 1}]));
    let logged = "SELECT COUNT(*) FROM product_stock_logs WHERE request_id = 'late'";
    assert_eq!(pair.shop.number(logged).await, Some(0));
}

/// The writer cannot respond, so each order at the sender wants to raise the fence first.
#[tokio::test(flavor = "multi_thread")]
async fn reads_work_and_only_one_fence_update_waits_while_a_backup_locks_tables() {
    let mut pair = Pair::in_shop(Shop::on_own_server().await, &[], &[]).await;
    let sender = &pair.sender.client;
    let raises = "SELECT COUNT(*) FROM information_schema.processlist
        WHERE info LIKE 'INSERT INTO stock_facts%GREATEST%'";
    let raises = async || pair.shop.number(raises).await.unwrap();
    let mut backup = MySqlConnection::connect(&pair.shop.database.url())
        .await
        .unwrap();
    until_forwarded(sender, 1).await;
    pair.writers_buyer = None;
    backup.execute("FLUSH TABLES WITH READ LOCK").await.unwrap();

    let mut orders = JoinSet::new();
    let sale = async {
        let mut arrivals = tokio::time::interval(Duration::from_millis(50));
        loop {
            arrivals.tick().await;
            let sender = sender.clone();
            orders.spawn(async move { sender.change(1, "add", json!({"quantity": 1})).await });
        }
    };
    let checks = async {
        eventually(async || raises().await > 0).await;
        for client in [sender, &pair.writer.client] {
            // Many more orders arrive while this check waits for the database.
            client.until_readyz_contains("database: ").await;
            let waiting = raises().await;
            assert!(waiting <= 1, "{waiting} raises wait");
            let readiness = client.until_readyz_contains("commits do not finish").await;
            assert_eq!(readiness.ok()["status"], "degraded");
            client.get("/v1/stocks?variant_id=1").await.ok();
        }
    };
    tokio::select! {
        () = checks => {}
        () = sale => {}
    }

    backup.execute("UNLOCK TABLES").await.unwrap();
    let orders = orders.join_all().await;
    let added = orders.iter().filter(|order| order.status == 200).count() as u64;
    let stock = "SELECT stock FROM product_stocks WHERE variant_id = 1";
    assert!(added > 0 && pair.shop.number(stock).await >= Some(100 + added));
}
