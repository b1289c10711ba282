//! After `TRUNCATE`, the log uses its numbers again.

use macro_rules_attribute::apply;

use super::on_every_server;
use crate::support::followed::Followed;

/// The feed has read the whole log before, and more changes follow than were lost.
async fn assert_new_beginning(shop: &mut Followed) {
    shop.backend.run_sql("TRUNCATE product_stock_logs").await;
    for _ in 0..5 {
        shop.add(1).await;
    }
    let gone = shop.answer().await;
    gone.is_problem(410, "changes_pruned");
    gone.has_detail("was restored or has lost changes");
    shop.path = shop.newest().await;
    shop.add(2).await;
    assert_eq!(shop.next().await.len(), 1);
    shop.until_no_gap().await;
}

#[apply(on_every_server)]
async fn each_truncation_of_the_log_invalidates_existing_feed_cursors(mut shop: Followed) {
    assert_new_beginning(&mut shop).await;
    assert_new_beginning(&mut shop).await;
}

#[apply(on_every_server)]
async fn truncating_an_empty_log_invalidates_existing_feed_cursors(mut shop: Followed) {
    shop.add(1).await;
    assert_eq!(shop.next().await, [(1, 1)]);
    shop.prune_all().await;
    assert_eq!(shop.next().await, []);
    assert_new_beginning(&mut shop).await;
}
