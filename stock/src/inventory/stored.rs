//! Reads many records at once, past the caches.

use std::collections::HashMap;

use super::Inventory;
use super::error::Error;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;

impl Inventory {
    /// Returns those of these records that exist, as the database has them.
    pub(crate) async fn stored_records(
        &self,
        keys: &[StockKey],
    ) -> Result<HashMap<StockKey, StockRecord>, Error> {
        if keys.is_empty() {
            return Ok(HashMap::new());
        }
        let rows = self.store().read_many(keys).await?;
        let records = rows.into_iter().map(|row| (row.record.key, row.record));
        Ok(records.collect())
    }

    /// The stock with which records were created, by their numbers. Leaves out those whose log was pruned.
    pub(crate) async fn first_stocks(&self, ids: &[u64]) -> Result<HashMap<u64, u64>, Error> {
        Ok(self.store().first_stocks(ids).await?)
    }

    /// Waits until the database has all orders that Redis has accepted for resident records.
    pub(crate) async fn write_back(&self) -> Result<(), Error> {
        Ok(self.repository().write_back(&[]).await?)
    }
}
