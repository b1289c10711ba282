//! Deletes log entries and closed holds once they are older than `STOCK_RETENTION`.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use crate::error_chain::chain;
use crate::store::Store;

/// The pause between two passes. It is random, so that instances rarely prune at the same time.
const PRUNING_INTERVAL: Range<Duration> = Duration::from_secs(1_800)..Duration::from_secs(5_400);

/// Prunes at once, and then about once an hour. Returns only if there is no `retention`.
pub(crate) async fn run(store: Arc<Store>, retention: Option<Duration>) {
    let Some(retention) = retention else {
        return;
    };
    loop {
        prune(&store, retention).await;
        tokio::time::sleep(rand::random_range(PRUNING_INTERVAL)).await;
    }
}

async fn prune(store: &Store, retention: Duration) {
    match store.prune_older_than(retention).await {
        Ok((0, 0)) => {}
        Ok((logs, holds)) => {
            tracing::info!(logs, holds, "old log entries and closed holds were removed");
        }
        Err(error) => tracing::warn!(
            error = %chain(&error),
            "failed to delete old log entries"
        ),
    }
}
