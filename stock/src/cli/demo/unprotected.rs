//! The sale without protection: each instance reads the stock, sells from it, and overwrites it.

use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use tokio_util::sync::CancellationToken;

use super::buyer::random_quantity;
use super::instances::INSTANCE_COUNT;
use super::item::Item;
use crate::domain::levels::StockLevels;
use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::store::Store;

/// How long an instance serves buyers between its read and its write.
const READ_TO_WRITE_DELAY: Duration = Duration::from_millis(50);

/// Sells until the database shows no units, or until `end`.
pub(super) async fn sell(
    store: &Store,
    item: &Item,
    buyers: u64,
    end: &CancellationToken,
) -> anyhow::Result<()> {
    let buyers = buyers.div_ceil(INSTANCE_COUNT as u64);
    let instances = (0..INSTANCE_COUNT).map(|_| sell_as_one_instance(store, item, buyers, end));
    try_join_all(instances).await.map(drop)
}

async fn sell_as_one_instance(
    store: &Store,
    item: &Item,
    buyers: u64,
    end: &CancellationToken,
) -> anyhow::Result<()> {
    while !end.is_cancelled() {
        let row = store.read(item.key).await?;
        let mut levels = row
            .context("the item's record no longer exists")?
            .record
            .levels;
        if levels.available() == 0 {
            break;
        }
        for _ in 0..buyers {
            let units = random_quantity();
            let quantity = Quantity::new(units)?;
            if let Ok(locked) = levels.apply(Operation::Lock, quantity) {
                levels = locked.apply(Operation::Reserve, quantity)?;
                item.tally().count_paid_order(units, None);
            }
        }
        tokio::time::sleep(READ_TO_WRITE_DELAY).await;
        overwrite_levels(store, item.key, levels).await?;
    }
    Ok(())
}

/// Writes the levels, and so undoes the changes that other instances have made since the read.
async fn overwrite_levels(store: &Store, key: StockKey, levels: StockLevels) -> anyhow::Result<()> {
    let mut transaction = store.begin().await?;
    for row in transaction.lock_rows(&[key]).await? {
        let record = StockRecord {
            levels,
            version: row.record.version + 1,
            ..row.record
        };
        let write = RowWrite::new(&row, StockRow { record, ..row });
        transaction.write(&[write]).await?;
    }
    Ok(transaction.commit().await?)
}
