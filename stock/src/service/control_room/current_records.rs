//! Reads the current levels and SKUs of the busiest records, since other instances may have changed
//! them.
//!
//! The records are read only while a client is watching, and all clients share each read.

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

/// How long to wait for a read, and how long clients then share its result. It is short because the
/// page must keep updating while the database hangs.
const READ_TIMEOUT_AND_TTL: Duration = Duration::from_millis(500);

/// Caches the latest read for all clients.
#[derive(Debug, Default)]
pub(super) struct CurrentRecordsCache(Mutex<LastRead>);

#[derive(Debug, Default)]
struct LastRead {
    /// When the latest attempt ended.
    tried_at: Option<Instant>,
    /// The records that the latest attempt tried to read.
    keys: Vec<StockKey>,
    /// Whether the latest attempt succeeded. If not, `records` is left over from an earlier one.
    is_current: bool,
    records: HashMap<StockKey, WithSku<StockRecord>>,
}

impl CurrentRecordsCache {
    /// Returns the current state of the `seen` records. If the database is unavailable, falls back
    /// to the newest known versions.
    pub(super) async fn current_or_last_known(
        &self,
        seen: &[StockRecord],
        inventory: &Inventory,
    ) -> Vec<Record> {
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
    /// Chooses which version of a record to show. Returns `None` if the database no longer has the
    /// record, as after a restore.
    fn record_to_show(&self, seen: &StockRecord) -> Option<Record> {
        let Some(read) = self.records.get(&seen.key) else {
            return (!self.is_current).then(|| Record::from(*seen));
        };
        let is_outdated = !self.is_current && read.item.version < seen.version;
        let record = if is_outdated { *seen } else { read.item };
        Some(Record::new(record, read.sku.as_ref()))
    }
}

/// Reads the records without going through the caches, whose metrics must count only clients'
/// reads.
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
