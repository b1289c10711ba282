//! A consumer gets 410 if it has missed a change, and only then.

use macro_rules_attribute::apply;

use super::on_every_server;
use crate::support::followed::{Followed, SOON};

async fn is_told(shop: &Followed) {
    let gone = shop.answer().await;
    gone.is_problem(410, "changes_pruned");
    gone.has_detail("were pruned");
}

#[apply(on_every_server)]
async fn a_caught_up_feed_consumer_continues_after_the_whole_log_is_pruned(mut shop: Followed) {
    assert_eq!(shop.prune_all().await, 2);
    assert_eq!(shop.next().await, []);
    assert_eq!(shop.newest().await, shop.path);
    shop.uncommitted_changes(1).await.rollback().await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    shop.until_no_gap().await;
    for behind in ["0", "1"] {
        shop.path = format!("/v1/changes?after={behind}");
        is_told(&shop).await;
    }
}

#[apply(on_every_server)]
async fn a_feed_consumer_gets_410_if_a_late_commit_was_pruned_before_delivery(mut shop: Followed) {
    let late = shop.uncommitted_changes(1).await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    late.commit().await.unwrap();
    assert_eq!(shop.prune_all().await, 4);
    shop.add(2).await;
    is_told(&shop).await;
}

#[apply(on_every_server)]
async fn a_feed_consumer_gets_no_410_if_its_pruned_gap_was_only_a_rollback(mut shop: Followed) {
    let undone = shop.uncommitted_changes(1).await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    undone.rollback().await;
    assert_eq!(shop.prune_all().await, 3);
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 2)]);
    shop.until_no_gap().await;
}

#[apply(on_every_server)]
async fn the_feed_delivers_a_change_that_commits_after_newer_ones_were_pruned(mut shop: Followed) {
    shop.prune_all().await;
    let late = shop.uncommitted_changes(1).await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    assert_eq!(shop.prune_all().await, 1);
    assert_eq!(shop.newest().await, shop.path);
    late.commit().await.unwrap();
    assert_eq!(shop.next().await, [(1, 1)]);
}

/// Older versions delete the oldest entries, and leave no note for the feed.
#[apply(on_every_server)]
async fn a_feed_consumer_gets_410_if_an_older_release_pruned_an_unread_change(mut shop: Followed) {
    let late = shop.uncommitted_changes(1).await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    late.commit().await.unwrap();
    let prune = "DELETE FROM product_stock_logs WHERE id <= 3";
    shop.backend.run_sql(prune).await;
    // Until the feed knows that no transaction has the number, the cursor keeps its gap.
    let is_gone = async || shop.answer().await.status == 410;
    testkit::eventually_within(SOON, is_gone).await;

    // Pruning by this version does not hide it.
    shop.prune_all().await;
    is_told(&shop).await;
    shop.path = shop.newest().await;
    shop.uncommitted_changes(1).await.rollback().await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 2)]);
    shop.until_no_gap().await;
}
