//! Writers that fall silent or cannot commit, and lock nodes that fail.

use serde_json::json;
use testkit::{Mode, Port, Proxy, eventually};

use crate::support::backends::migrated;
use crate::support::service::READY;
use crate::support::shop::{BEGUN, Pair, SENT, Shop, figure, keep_hot, until_forwarded};

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_request_with_a_lost_reply_is_applied_once_and_not_marked_replayed() {
    let pair = Pair::open().await;
    let sender = &pair.sender.client;
    // The sender commits a request itself if a busy machine makes the writer late. Then the test
    // tries another.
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
    assert!(pair.sender.service.log().contains("skipping the writer"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_that_cannot_commit_steps_down_and_fails_no_forwarded_request() {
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
    eventually(async || {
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
async fn a_writer_without_the_grant_to_check_the_fence_logs_that_and_steps_down() {
    let shop = Shop::on_own_server().await;
    migrated(&shop.database.url()).await;
    let run = async |sql: &str| shop.database.query(sql).await.unwrap();
    run("CREATE USER clerk").await;
    // Unlike a right on a database, a right on a table also ends for open connections.
    for table in run("SHOW TABLES").await.into_iter().flatten().flatten() {
        run(&format!("GRANT ALL ON {table} TO clerk")).await;
    }
    let database = shop.database.url().replace("root@", "clerk@");
    let of_writer = [("DATABASE_URL", &*database), ("STOCK_MIGRATE", "off")];
    let pair = Pair::in_shop(shop, &of_writer, &[]).await;
    let sender = &pair.sender.client;
    until_forwarded(sender, 1).await;
    let first_writer = pair.shop.writer().await;
    let revoke = "REVOKE DELETE ON stock_facts FROM clerk";
    pair.shop.database.query(revoke).await.unwrap();

    eventually(async || {
        sender.change(1, "add", json!({"quantity": 1})).await.ok();
        let said = pair.writer.service.log();
        assert!(!said.contains("was lost"), "{said}");
        let writer = pair.shop.writer().await;
        said.contains("DELETE command denied") && writer.is_some() && writer != first_writer
    })
    .await;
    assert!(
        !pair.writers_buyer.unwrap().is_finished(),
        "a request has failed"
    );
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
    eventually(async || {
        let (sent, begun) = (figure(sender, SENT).await, figure(sender, BEGUN).await);
        eventually(async || figure(sender, BEGUN).await > begun + 50.0).await;
        figure(sender, SENT).await == sent
    })
    .await;
    assert!(!buyer.is_finished(), "a request has failed");
}

/// Such an instance may commit nothing itself for as long as the sale lasts.
#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_commit_tells_the_sender_that_the_database_has_space_again() {
    let pair = Pair::open().await;
    let (sender, database) = (&pair.sender.client, &pair.shop.database);
    let full = "CREATE TRIGGER is_full BEFORE INSERT ON product_stock_logs
        FOR EACH ROW SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1114";
    database.query(full).await.unwrap();
    let failed = sender.change(2, "add", json!({"quantity": 1})).await;
    failed.is_problem(503, "store_full");
    sender.until_readyz_contains("store_full").await;
    database.query("DROP TRIGGER is_full").await.unwrap();
    until_forwarded(sender, 1).await;
    sender.change(1, "add", json!({"quantity": 1})).await.ok();
    sender.until_readyz_contains(READY).await;
}
