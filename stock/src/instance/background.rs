//! The background jobs of an instance, such as expiring holds and pruning the log.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::config::Config;
use super::requirements::prepare_database;
use crate::cache::Cached;
use crate::error_chain::chain;
use crate::expiry::HoldExpiry;
use crate::repository::StockRepository;
use crate::store::Store;
use crate::store::feed::FeedHead;

/// How often to advance the head of the change feed.
const FEED_HEAD_ADVANCE_INTERVAL: Duration = Duration::from_secs(1);

/// How often to check whether the store has chosen a database host yet.
const DATABASE_HOST_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How long to wait before retrying after [`prepare_database`] fails.
const PREPARE_DATABASE_RETRY_DELAY: Duration = Duration::from_secs(5);

/// The range of the pause between two passes that prune the log. The pause is random, so that
/// instances rarely prune at the same time.
const LOG_PRUNING_INTERVAL_RANGE: Range<Duration> =
    Duration::from_mins(30)..Duration::from_mins(90);

/// The state that the background jobs need.
pub(super) struct BackgroundJobs {
    pub(super) config: Config,
    pub(super) repository: Arc<dyn StockRepository>,
    pub(super) cache: Option<Cached>,
    /// False if the startup checks of the database were postponed, because two hosts accepted
    /// writes.
    pub(super) is_prepared: bool,
}

impl BackgroundJobs {
    /// Runs the jobs until the task is aborted.
    pub(super) fn start(self) -> JoinHandle<()> {
        let store = self.repository.store().clone();
        let setbacks = store.subscribe_to_data_loss();
        let expiry = HoldExpiry::new(self.repository.clone());
        tokio::spawn(async move {
            if !self.is_prepared {
                self.prepare_database_once_host_is_chosen(&store).await;
            }
            tokio::join!(
                expiry.run(),
                prune_periodically(store.clone(), self.config.retention),
                advance_feed_head(&store, self.cache.as_ref()),
                self.clear_cache_on_data_loss(setbacks),
            );
        })
    }

    async fn prepare_database_once_host_is_chosen(&self, store: &Store) {
        while !store.has_chosen_host() {
            sleep(DATABASE_HOST_POLL_INTERVAL).await;
        }
        while let Err(error) = prepare_database(&self.config, store).await {
            tracing::error!("{error:#}");
            sleep(PREPARE_DATABASE_RETRY_DELAY).await;
        }
    }

    async fn clear_cache_on_data_loss(&self, mut setbacks: watch::Receiver<()>) {
        while let Some(cache) = &self.cache
            && setbacks.changed().await.is_ok()
        {
            cache.clear_on_all_instances();
        }
    }
}

/// Keeps the stored head of the change feed up to date. This saves the first consumer from reading
/// a long stretch of the log, and detects lost changes even when the feed has no consumers.
async fn advance_feed_head(store: &Store, cache: Option<&Cached>) {
    let mut head = FeedHead::default();
    while store.log_can_have_gaps() {
        sleep(FEED_HEAD_ADVANCE_INTERVAL).await;
        if cache.is_some_and(Cached::follows_log) {
            continue;
        }
        match store.read_and_advance_feed_head(&head).await {
            Ok(newer) => head = newer,
            Err(error) => {
                tracing::debug!(error = %chain(&error), "cannot advance the head of the change feed");
            }
        }
    }
}

/// Deletes log entries and closed holds that are older than `retention`, at once and then about
/// once an hour. Returns only if there is no `retention`.
async fn prune_periodically(store: Arc<Store>, retention: Option<Duration>) {
    let Some(retention) = retention else {
        return;
    };
    loop {
        prune_log_and_closed_holds(&store, retention).await;
        sleep(rand::random_range(LOG_PRUNING_INTERVAL_RANGE)).await;
    }
}

async fn prune_log_and_closed_holds(store: &Store, retention: Duration) {
    let pruned = async {
        let before = store.time_at_age(retention).await?;
        store.prune(before, |_, _| {}).await
    };
    match pruned.await {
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
