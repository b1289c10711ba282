//! Compares the stock with the answers after each turn: no request may be lost or carried out twice.

use anyhow::{Context, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _};

use super::contender::Contender;
use super::database::{AT_ONCE, Database, PLENTY};
use super::orders::{Orders, Record};
use super::unit_rows;
use stock::operation::StockKey;
use stock::store;

/// Counts the log entries of a shop's articles, and the articles that are wrong. Each entry has locked or paid one unit.
const SHOP: &str = "SELECT CAST(SUM(version) AS SIGNED), CAST(SUM(NOT (stock = ?
        AND locked_stock + reserved_stock = (SELECT COUNT(*) FROM product_stock_logs WHERE stock_id = s.id AND action = 'lock')
        AND reserved_stock = (SELECT COUNT(*) FROM product_stock_logs WHERE stock_id = s.id AND action = 'reserve')
        AND version = locked_stock + 2 * reserved_stock
        AND locked_stock = (SELECT COALESCE(SUM(locked), 0) FROM stock_holds WHERE stock_id = s.id)
        AND reserved_stock = (SELECT COALESCE(SUM(reserved), 0) FROM stock_holds WHERE stock_id = s.id))) AS SIGNED)
    FROM product_stocks AS s WHERE variant_id BETWEEN ? AND ?";

/// Checks that the log explains the levels, and that it agrees with the answers.
pub(super) async fn reconcile(
    database: &Database,
    orders: &Orders,
    records: &[Record],
) -> anyhow::Result<()> {
    let entries = if orders.scene.is_shop() {
        entries_of_shop(database, orders).await?
    } else {
        entries_of_records(database, orders).await?
    };
    let done: u64 = records.iter().map(|record| record.done).sum();
    let unknown: u64 = records.iter().map(|record| record.unknown).sum();
    ensure!(
        (done..=done + unknown).contains(&entries),
        "clients were told of {done} changes and {unknown} outcomes are unknown, but {entries} changes were written"
    );
    Ok(())
}

/// The number of log entries of all articles. The log and the holds of each article must agree with its levels.
async fn entries_of_shop(database: &Database, orders: &Orders) -> anyhow::Result<u64> {
    let (first, last) = (
        orders.variants[0],
        orders.variants[orders.variants.len() - 1],
    );
    let question = sqlx::query_as(SHOP).bind(PLENTY).bind(first).bind(last);
    let (entries, wrong): (i64, i64) = question.fetch_one(&mut database.connect().await?).await?;
    ensure!(
        wrong == 0,
        "the levels of {wrong} articles differ from their log or their holds"
    );
    Ok(entries.try_into()?)
}

async fn entries_of_records(database: &Database, orders: &Orders) -> anyhow::Result<u64> {
    let of_variant = async |variant: &u64| match orders.contender {
        Contender::UnitRows => unit_rows::count(database, *variant).await,
        _ => entries(database, *variant).await,
    };
    futures_util::stream::iter(&orders.variants)
        .map(of_variant)
        .buffer_unordered(AT_ONCE)
        .try_fold(0, async |sum, entries| Ok(sum + entries))
        .await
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
