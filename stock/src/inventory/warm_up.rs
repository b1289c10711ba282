//! Warms the cache when the service starts.

use std::time::Duration;

use super::Inventory;
use super::error::Error;
use crate::cache::Warmed;
use crate::error_chain::chain;
use crate::settings::WarmList;

/// How long to wait for Redis before the cache is warmed.
const WARM_UP_REDIS_TIMEOUT: Duration = Duration::from_secs(10);

impl Inventory {
    /// Loads the records of the list into the cache, together with the variants of its SKUs.
    pub(crate) async fn warm_up(self, list: WarmList) {
        let Some(cache) = self.instance.cache().filter(|_| !list.is_empty()) else {
            return;
        };
        // Wait for the subscription first, because subscribing drops all cached records.
        if !cache.connected(WARM_UP_REDIS_TIMEOUT).await {
            return tracing::warn!(
                "skipping the cache warm-up, because this instance is not receiving cache updates \
                 from Redis"
            );
        }
        let load = async {
            self.variants_of(&list.skus).await?;
            Ok::<_, Error>(cache.warm_list(&list).await?)
        };
        match load.await {
            Ok(Warmed {
                redis,
                database,
                missing,
            }) => tracing::info!(redis, database, missing, "the cache is warm"),
            Err(error) => tracing::warn!(error = %chain(&error), "failed to warm the cache"),
        }
    }
}
