//! The present levels and the SKUs of the busiest records, which other instances may have changed.
//!
//! They are read only while a client watches, and once for all clients.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use tokio::sync::Mutex;

use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::domain::sku::WithSku;
use crate::inventory::{Error, Inventory};
use crate::repository::StockRepository as _;
use crate::service::record::Record;

/// How long a read is awaited, and how long clients share its result. The page must go on while the
/// database hangs.
const READ_TIMEOUT_AND_TTL: Duration = Duration::from_millis(500);

/// The latest read.
#[derive(Debug, Default)]
pub(super) struct CurrentRecords(Mutex<LastRead>);

#[derive(Debug, Default)]
struct LastRead {
    /// When the latest attempt ended.
    tried_at: Option<Instant>,
    /// The records that it was for.
    keys: Vec<StockKey>,
    /// Whether it has succeeded. Otherwise `records` are from an earlier one.
    is_current: bool,
    records: HashMap<StockKey, WithSku<StockRecord>>,
}

impl CurrentRecords {
    /// Returns these records as they are now. Without the database, returns the newest versions
    /// that are known.
    pub(super) async fn refresh(&self, seen: &[StockRecord], inventory: &Inventory) -> Vec<Record> {
        let mut latest = self.0.lock().await;
        let keys: Vec<_> = seen.iter().map(|record| record.key).collect();
        let is_recent = latest
            .tried_at
            .is_some_and(|at| at.elapsed() < READ_TIMEOUT_AND_TTL);
        if !is_recent || (latest.is_current && latest.keys != keys) {
            let found =
                tokio::time::timeout(READ_TIMEOUT_AND_TTL, read_uncached(&keys, inventory)).await;
            latest.tried_at = Some(Instant::now());
            latest.keys = keys;
            latest.is_current = matches!(found, Ok(Ok(_)));
            if let Ok(Ok(found)) = found {
                latest.records = found
                    .into_iter()
                    .map(|record| (record.item.key, record))
                    .collect();
            }
        }
        seen.iter()
            .filter_map(|seen| latest.record_to_show(seen))
            .collect()
    }
}

impl LastRead {
    /// `None` for a record that a restored database does not have.
    fn record_to_show(&self, seen: &StockRecord) -> Option<Record> {
        let Some(read) = self.records.get(&seen.key) else {
            return (!self.is_current).then(|| Record::from(*seen));
        };
        let is_outdated = !self.is_current && read.item.version < seen.version;
        let record = if is_outdated { *seen } else { read.item };
        Some(Record::new(record, read.sku.as_ref()))
    }
}

/// Reads past the caches, whose figures must count only the reads of clients.
async fn read_uncached(
    keys: &[StockKey],
    inventory: &Inventory,
) -> Result<Vec<WithSku<StockRecord>>, Error> {
    let stored = inventory.stored_records(keys).await?;
    let records = match inventory.instance().resident() {
        Some(resident) => try_join_all(stored.keys().map(|key| resident.get(*key))).await?,
        None => stored.into_values().collect(),
    };
    inventory.with_skus(records, |record| record.key).await
}
