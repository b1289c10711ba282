//! Carries the state of the change feed over. SQLite derives it from the log, but a server stores
//! it.
//!
//! A cursor of the source goes on if the copied log has every later entry. All other cursors get
//! 410.

use super::source::Source;
use super::target::Target;
use crate::store::db::statement::{Sql, Statement};

/// An instance that has run on the empty database has left its own rows.
const CLEAR: Sql = Sql::same("DELETE FROM stock_feed");

const STORE: Sql = Sql::same(
    "INSERT INTO stock_feed (name, numbers, checked, removed) VALUES ('head', ?, '0', 0), ('pruned', ?, ?, ?)",
);

/// A record has had one entry for each version, from 0 on.
const REMOVED: &str = "SELECT MAX(0, (SELECT COALESCE(SUM(version + 1), 0) FROM product_stocks)
    - (SELECT COUNT(*) FROM product_stock_logs))";

pub(super) async fn carry_over(source: &mut Source, target: &Target<'_>) -> anyhow::Result<()> {
    let newest = source.last_number("product_stock_logs").await?;
    let pruned = source.number(&last_missing(newest)).await?.to_string();
    let removed = source.number(REMOVED).await?;
    let head = newest.to_string();
    let store = Statement::new(&STORE, [head.as_str().into()])
        .bind(pruned.as_str())
        .bind(pruned.as_str())
        .bind(removed);
    target.write(&[Statement::new(&CLEAR, []), store]).await
}

/// The text that finds the largest number up to `newest` without an entry, or 0.
fn last_missing(newest: u64) -> String {
    format!(
        "SELECT IIF(EXISTS (SELECT 1 FROM product_stock_logs WHERE id = {newest}),
            (SELECT id - 1 FROM product_stock_logs AS l
                WHERE NOT EXISTS (SELECT 1 FROM product_stock_logs WHERE id = l.id - 1) ORDER BY id DESC LIMIT 1),
            {newest})"
    )
}
