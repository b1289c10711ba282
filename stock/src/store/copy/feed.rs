//! Carries the state of the change feed over. SQLite derives it from the log, but a server stores
//! it.
//!
//! A cursor from the source stays valid if the copied log has every entry after it. All other
//! cursors get 410.

use super::source::Source;
use super::target::Target;
use crate::store::db::statement::{Sql, Statement};

/// Removes any rows left by an instance that ran on the target while it was still empty.
const DELETE_FEED_STATE: Sql = Sql::portable("DELETE FROM stock_feed");

const INSERT_FEED_STATE: Sql = Sql::portable(
    "INSERT INTO stock_feed (name, numbers, checked, removed) VALUES ('head', ?, '0', 0), ('pruned', ?, ?, ?)",
);

/// Counts the deleted log entries, given that one entry was written for each version of a record,
/// starting at 0.
const COUNT_REMOVED_ENTRIES: &str =
    "SELECT MAX(0, (SELECT COALESCE(SUM(version + 1), 0) FROM product_stocks)
    - (SELECT COUNT(*) FROM product_stock_logs))";

pub(super) async fn copy_feed_state(
    source: &mut Source,
    target: &Target<'_>,
) -> anyhow::Result<()> {
    let newest = source.last_row_id("product_stock_logs").await?;
    let pruned = source
        .query_number(&last_missing_id_sql(newest))
        .await?
        .to_string();
    let removed = source.query_number(COUNT_REMOVED_ENTRIES).await?;
    let head = newest.to_string();
    let store = Statement::new(&INSERT_FEED_STATE, [head.as_str().into()])
        .bind(pruned.as_str())
        .bind(pruned.as_str())
        .bind(removed);
    target
        .write(&[Statement::new(&DELETE_FEED_STATE, []), store])
        .await
}

/// Builds a query for the highest log id up to `newest` that has no entry, or 0 if there is none.
fn last_missing_id_sql(newest: u64) -> String {
    format!(
        "SELECT IIF(EXISTS (SELECT 1 FROM product_stock_logs WHERE id = {newest}),
            (SELECT id - 1 FROM product_stock_logs AS l
                WHERE NOT EXISTS (SELECT 1 FROM product_stock_logs WHERE id = l.id - 1) ORDER BY id DESC LIMIT 1),
            {newest})"
    )
}
