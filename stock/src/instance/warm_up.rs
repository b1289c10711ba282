//! Fills the cache of an instance that has just started.

use std::time::Duration;

use crate::cache::{Cached, Warmed};
use crate::domain::operation::StockKey;

/// How long to wait for Redis before the cache is warmed.
const WARM_UP: Duration = Duration::from_secs(10);

/// Loads hot records into the cache before the first requests.
pub(super) async fn warm_up(cache: Cached, keys: Vec<StockKey>) {
    if !cache.connected(WARM_UP).await {
        return tracing::warn!(
            "the cache is not warmed, because messages from other instances do not arrive"
        );
    }
    match cache.warm(&keys).await {
        Ok(Warmed {
            redis,
            database,
            missing,
        }) => tracing::info!(redis, database, missing, "the cache is warm"),
        Err(error) => tracing::warn!(
            error = &error as &dyn std::error::Error,
            "the cache is not warmed"
        ),
    }
}
