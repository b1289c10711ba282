//! Fills the cache of an instance that has just started.

use std::time::Duration;

use crate::cache::{Cached, Warmed};
use crate::error_chain::chain;

/// How long to wait for Redis before the cache is warmed.
const WARM_UP_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Waits until the cache is subscribed to updates from other instances, then runs `load` and logs
/// the result. Loading any earlier would be wasted, because subscribing drops all cached records.
pub(crate) async fn warm_up<E: std::error::Error + 'static>(
    cache: &Cached,
    load: impl Future<Output = Result<Warmed, E>>,
) {
    if !cache.connected(WARM_UP_CONNECT_TIMEOUT).await {
        return tracing::warn!(
            "skipping the cache warm-up, because this instance is not receiving cache updates from \
             Redis"
        );
    }
    match load.await {
        Ok(Warmed {
            redis,
            database,
            missing,
        }) => tracing::info!(redis, database, missing, "the cache is warm"),
        Err(error) => tracing::warn!(
            error = %chain(&error),
            "failed to warm the cache"
        ),
    }
}
