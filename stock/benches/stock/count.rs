//! Compares the stock with the answers after each turn: no request may be lost or carried out twice.

use anyhow::{Context, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _};

use super::contender::Contender;
use super::database::{AT_ONCE, Database};
use super::orders::{Orders, Record};
use super::unit_rows;
use stock::operation::StockKey;
use stock::store;

/// Checks that the log explains the levels, and that it agrees with the answers.
pub(super) async fn reconcile(
    database: &Database,
    orders: &Orders,
    records: &[Record],
) -> anyhow::Result<()> {
    let entries =
        futures_util::stream::iter(&orders.variants).map(async |variant| match orders.contender {
            Contender::UnitRows => unit_rows::count(database, *variant).await,
            _ => entries(database, *variant).await,
        });
    let entries: u64 = entries
        .buffer_unordered(AT_ONCE)
        .try_fold(0, async |sum, entries| Ok(sum + entries))
        .await?;
    let lines = orders.scene.lines as u64;
    let done = lines * records.iter().map(|record| record.done).sum::<u64>();
    let unknown = lines * records.iter().map(|record| record.unknown).sum::<u64>();
    ensure!(
        (done..=done + unknown).contains(&entries),
        "clients were told of {done} changes and {unknown} outcomes are unknown, but {entries} changes were written"
    );
    Ok(())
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
        levels.locked() + 2 * levels.reserved() == audit.log.entries,
        "{key}: each request has locked one unit, or paid for it"
    );
    Ok(audit.log.entries)
}
