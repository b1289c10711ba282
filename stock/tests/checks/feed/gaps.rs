//! The change feed while transactions commit in another order than their log numbers, or are rolled
//! back.

use macro_rules_attribute::apply;
use sqlx::mysql::MySqlConnection;
use sqlx::{AssertSqlSafe, Connection as _, Executor as _};
use stock::StockKey;

use super::on_every_server;
use crate::support::followed::{Followed, insert, versions, write_changes};

#[apply(on_every_server)]
async fn the_feed_delivers_a_change_committed_out_of_order_exactly_once(mut shop: Followed) {
    let late = shop.uncommitted_changes(1).await;
    for version in 1..=2 {
        shop.add(2).await;
        assert_eq!(shop.next().await, [(2, version)]);
    }
    let newest = shop.newest().await;
    assert_eq!(newest, shop.path, "a new consumer does not miss it either");
    assert_eq!(shop.next().await, []);
    late.commit().await.unwrap();
    shop.add(1).await;
    assert_eq!(shop.next().await, [(1, 1), (1, 2)]);
    assert_eq!(shop.next().await, []);
}

/// A dump or a replica can have the newest entry, and lack an earlier one that committed later.
#[apply(on_every_server)]
async fn a_cursor_gets_410_after_a_loss_that_spares_its_newest_entry(mut shop: Followed) {
    shop.uncommitted_changes(1).await.rollback().await;
    let late = shop.uncommitted_changes(1).await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    let before_loss = shop.path.clone();
    late.commit().await.unwrap();
    assert_eq!(shop.next().await, [(1, 1)]);
    shop.until_no_gap().await;
    assert_eq!(shop.next().await, [], "an unused number is no loss");

    let loss = "DELETE FROM product_stock_logs WHERE id = 4";
    shop.backend.run_sql(loss).await;
    shop.answer().await.is_problem(410, "changes_pruned");
    shop.path = before_loss;
    assert_eq!(shop.next().await, []);
}

#[apply(on_every_server)]
async fn the_feed_delivers_a_late_commit_that_is_larger_than_one_page(mut shop: Followed) {
    let late = shop.uncommitted_changes(2_500).await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    late.commit().await.unwrap();
    assert_eq!(shop.next_many(2_500).await, versions(1, 1..=2_500));
    assert_eq!(shop.next().await, []);
}

#[apply(on_every_server)]
async fn the_feed_delivers_a_change_however_long_its_transaction_takes(mut shop: Followed) {
    let late = shop.uncommitted_changes(1).await;
    shop.add(2).await;
    // The service must have seen a newer entry. A change of its newest one means that the database
    // has gone back in time.
    shop.add(2).await;
    shop.newest().await;
    let an_hour_later =
        "UPDATE product_stock_logs SET created_at = created_at - INTERVAL 1 HOUR WHERE id = 4";
    shop.backend.run_sql(an_hour_later).await;
    assert_eq!(shop.next().await, [(2, 1), (2, 2)]);
    late.commit().await.unwrap();
    assert_eq!(shop.next().await, [(1, 1)]);
}

/// Locks on the end of the log keep an `INSERT` between taking its number and adding its row.
#[apply(on_every_server)]
async fn the_feed_delivers_a_change_whose_insert_stalled_after_taking_its_id(mut shop: Followed) {
    let url = shop.backend.url.clone();
    let connect = async || MySqlConnection::connect(&url).await.unwrap();
    let (mut slow, mut fast, mut blocker) = (connect().await, connect().await, connect().await);
    let lock_number_3 = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; BEGIN;
        SELECT id FROM product_stock_logs WHERE id = 3 FOR UPDATE";
    fast.execute(lock_number_3).await.unwrap();
    let slow =
        tokio::spawn(async move { slow.execute(AssertSqlSafe(insert(1, 1))).await.unwrap() });
    let next_number = "SET autocommit = 1 /*!80003 , information_schema_stats_expiry = 0 */;
        SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'product_stock_logs'";
    let has_its_number = async || shop.backend.run_sql(next_number).await == [Some(4)];
    testkit::eventually(has_its_number).await;
    fast.execute(AssertSqlSafe(insert(2, 1))).await.unwrap();
    blocker.execute(lock_number_3).await.unwrap();
    fast.execute("COMMIT").await.unwrap();

    assert_eq!(shop.next().await, [(2, 1)]);
    assert_eq!(shop.next().await, []);
    blocker.execute("ROLLBACK").await.unwrap();
    slow.await.unwrap();
    assert_eq!(shop.next().await, [(1, 1)]);
}

#[apply(on_every_server)]
async fn the_first_feed_cursor_of_a_new_log_misses_no_open_transaction(mut shop: Followed) {
    shop.prune_all().await;
    let late = shop.uncommitted_changes(1).await;
    shop.add(2).await;
    shop.path = shop.newest().await;
    late.commit().await.unwrap();
    assert_eq!(shop.next().await, [(1, 1)]);
}

#[apply(on_every_server)]
async fn rollbacks_do_not_stall_the_feed_even_behind_an_open_transaction(mut shop: Followed) {
    let stopped = shop.uncommitted_changes(1).await;
    let mut other = MySqlConnection::connect(&shop.backend.url).await.unwrap();
    for version in 1..=300 {
        let entry = insert(2, version);
        let twice = format!("BEGIN; {entry}; ROLLBACK; {entry}");
        other.execute(AssertSqlSafe(twice)).await.unwrap();
    }
    assert_eq!(shop.next_many(300).await, versions(2, 1..=300));
    stopped.rollback().await;
    shop.until_no_gap().await;
}

#[apply(on_every_server)]
async fn a_locked_record_does_not_stop_the_feed(mut shop: Followed) {
    shop.add(1).await;
    let mut stopped = shop.uncommitted_changes(0).await;
    let other = StockKey::new(2, 0).unwrap();
    stopped.lock_rows(&[other]).await.unwrap();
    assert_eq!(shop.next().await, [(1, 1)]);
    stopped.rollback().await;
}

/// Older versions keep the gap of a rollback for a minute.
#[apply(on_every_server)]
async fn a_feed_cursor_from_an_older_release_gets_the_changes_in_its_gaps(mut shop: Followed) {
    let mut undone = shop.backend.store.begin().await.unwrap();
    write_changes(&mut undone, 1).await;
    undone.rollback().await;
    for variant in [2, 1, 2, 1] {
        shop.add(variant).await;
    }
    shop.path = "/v1/changes?after=6,3-3,5-5".to_owned();
    assert_eq!(shop.next().await, [(1, 1), (1, 2)]);
    shop.until_no_gap().await;
    assert_eq!(shop.numbers(), "7");
}

/// Other sessions can see a commit a moment before it is on the disk. A consumer must not know more
/// than the database after a crash. That also holds for the commit with which another instance has
/// stored the head.
#[apply(on_every_server)]
async fn the_feed_commits_before_delivering_so_that_the_changes_are_durable(mut shop: Followed) {
    shop.add(1).await;
    let commits = "SELECT revision FROM stock_feed WHERE name = 'head' AND numbers = '3'";
    let is_stored = async || !shop.backend.run_sql(commits).await.is_empty();
    testkit::eventually(is_stored).await;
    let before = shop.backend.run_sql(commits).await;
    assert_eq!(shop.next().await, [(1, 1)]);
    let after = shop.backend.run_sql(commits).await;
    assert!(after > before, "nothing was committed after the read");
}

#[apply(on_every_server)]
async fn a_statement_that_only_reads_the_log_does_not_keep_feed_gaps_open(mut shop: Followed) {
    let archive = "CREATE TABLE archive (id BIGINT, has_waited BIGINT)";
    shop.backend.run_sql(archive).await;
    let gate = "CONCAT(DATABASE(), ':archive')";
    let mut keeper = MySqlConnection::connect(&shop.backend.url).await.unwrap();
    let close = format!("DO GET_LOCK({gate}, 0)");
    keeper.execute(AssertSqlSafe(close)).await.unwrap();
    let copy = format!(
        "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        INSERT INTO archive SELECT id, GET_LOCK({gate}, 600) FROM product_stock_logs"
    );
    let mut copier = MySqlConnection::connect(&shop.backend.url).await.unwrap();
    let copying = tokio::spawn(async move { copier.execute(AssertSqlSafe(copy)).await });
    let waiting = "SELECT 1 FROM information_schema.PROCESSLIST WHERE DB = DATABASE() AND STATE = 'User lock'";
    testkit::eventually(async || !shop.backend.run_sql(waiting).await.is_empty()).await;

    shop.uncommitted_changes(1).await.rollback().await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    shop.until_no_gap().await;
    assert!(!copying.is_finished());
}
