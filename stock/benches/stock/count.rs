//! Compares the stock with the responses after each turn: no request may be lost or applied twice.

use anyhow::{Context, ensure};
use stock::StockKey;
use stock::internals::store;

use crate::database::{Database, PLENTY};
use crate::scene::Scene;
use crate::tally::Tally;

/// Counts the log entries that have moved units of a shop's articles, and the articles that are
/// wrong. Each entry has locked or paid one unit, or stands for an unchanged line of a cart.
const SHOP: &str = "SELECT CAST(SUM(locked_stock + 2 * reserved_stock) AS SIGNED), CAST(SUM(NOT (stock = ?
        AND locked_stock + reserved_stock = (SELECT COUNT(*) FROM product_stock_logs WHERE stock_id = s.id AND action = 'lock' AND quantity = 1)
        AND reserved_stock = (SELECT COUNT(*) FROM product_stock_logs WHERE stock_id = s.id AND action = 'reserve')
        AND version = locked_stock + 2 * reserved_stock
            + (SELECT COUNT(*) FROM product_stock_logs WHERE stock_id = s.id AND action = 'lock' AND quantity = 0)
        AND locked_stock = (SELECT COALESCE(SUM(locked), 0) FROM stock_holds WHERE stock_id = s.id)
        AND reserved_stock = (SELECT COALESCE(SUM(reserved), 0) FROM stock_holds WHERE stock_id = s.id))) AS SIGNED)
    FROM product_stocks AS s WHERE variant_id BETWEEN ? AND ?";

/// Checks that the log explains the levels, and that it agrees with the responses.
pub(crate) async fn reconcile(
    database: &Database,
    scene: &Scene,
    variants: &[u64],
    tally: &Tally,
) -> anyhow::Result<()> {
    let entries = if scene.is_shop() {
        entries_of_shop(database, variants).await?
    } else {
        entries(database, variants[0]).await?
    };
    let Tally { done, unknown, .. } = *tally;
    ensure!(
        (done..=done + unknown).contains(&entries),
        "clients were told of {done} changes and {unknown} outcomes are unknown, but {entries} changes were written"
    );
    Ok(())
}

/// The number of log entries that have moved units, over all articles. The log and the holds of
/// each article must agree with its levels.
async fn entries_of_shop(database: &Database, variants: &[u64]) -> anyhow::Result<u64> {
    let (first, last) = (variants[0], variants[variants.len() - 1]);
    let question = sqlx::query_as(SHOP).bind(PLENTY).bind(first).bind(last);
    let (entries, wrong): (i64, i64) = question.fetch_one(&mut database.connect().await?).await?;
    ensure!(
        wrong == 0,
        "the levels of {wrong} items differ from their log or their holds"
    );
    Ok(entries.try_into()?)
}

/// The number of changes in the log of a record. The log must explain the levels.
async fn entries(database: &Database, variant: u64) -> anyhow::Result<u64> {
    let key = StockKey::new(variant, 0)?;
    let audit = store::audit(database.store(), key)
        .await?
        .with_context(|| format!("{key} is gone"))?;
    audit.reconcile().with_context(|| key.to_string())?;
    let levels = audit.record.levels;
    ensure!(
        levels.locked() == audit.log.entries,
        "{key}: each request has locked one unit"
    );
    Ok(audit.log.entries)
}
