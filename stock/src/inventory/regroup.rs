//! Gives variants another product.

use std::collections::HashMap;

use super::Inventory;
use super::create::retry_on_conflict;
use super::error::Error;
use crate::domain::note::Reason;
use crate::domain::operation::{Id, StockKey};

/// The reason written to the log for each record that moves to another product.
const REGROUP_LOG_REASON: &str = "regrouped";

impl Inventory {
    /// Atomically moves all records of each variant to the product that `products` maps the variant
    /// to. The call can be retried.
    pub(crate) async fn regroup(&self, products: &HashMap<Id, Id>) -> Result<(), Error> {
        let variant_ids: Vec<_> = products.keys().copied().collect();
        let records = self.records_of_variants(&variant_ids).await?;
        let mut keys: Vec<_> = records.iter().map(|record| record.key).collect();
        keys.sort_unstable();
        let result = retry_on_conflict(|| self.try_to_regroup(&keys, products)).await;
        // Refresh the cache even after an error, because the commit may have taken effect.
        if let Some(cache) = self.instance.cache() {
            cache.refresh(keys).await;
        }
        result
    }

    async fn try_to_regroup(
        &self,
        keys: &[StockKey],
        products: &HashMap<Id, Id>,
    ) -> Result<(), Error> {
        let reason = Reason::new(REGROUP_LOG_REASON)?;
        let work = async {
            let result = self.store().regroup(keys, products, &reason).await?;
            result.map_err(Error::from)
        };
        match self.instance.resident() {
            Some(resident) => resident.while_released(keys, work).await,
            None => work.await,
        }
    }
}
