//! The background jobs of an instance.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::config::Config;
use super::requirements::{SHARED_CACHE_NOTE_TTL, note_shared_cache, prepare_database};
use crate::cache::Cached;
use crate::error_chain::chain;
use crate::expiry::HoldExpiry;
use crate::repository::StockRepository;
use crate::retention;
use crate::store::Store;
use crate::store::feed::Head;

/// How often to advance the head of the change feed.
const FEED_HEAD_INTERVAL: Duration = Duration::from_secs(1);

/// How often to check whether the store has chosen a database host yet.
const DATABASE_HOST_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How long to wait before retrying after [`prepare_database`] fails.
const PREPARE_RETRY_DELAY: Duration = Duration::from_secs(5);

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
        let setbacks = store.setbacks();
        let expiry = HoldExpiry::new(self.repository.clone());
        tokio::spawn(async move {
            if !self.is_prepared {
                self.prepare_once_host_is_chosen(&store).await;
            }
            tokio::join!(
                expiry.run(),
                retention::run(store.clone(), self.config.retention),
                advance_feed_head(&store),
                self.clear_cache_on_data_loss(setbacks),
                self.renew_shared_cache_note(&store),
            );
        })
    }

    async fn prepare_once_host_is_chosen(&self, store: &Store) {
        while store.identity().is_none() {
            sleep(DATABASE_HOST_POLL_INTERVAL).await;
        }
        while let Err(error) = prepare_database(&self.config, store).await {
            tracing::error!("{error:#}");
            sleep(PREPARE_RETRY_DELAY).await;
        }
    }

    async fn clear_cache_on_data_loss(&self, mut setbacks: watch::Receiver<()>) {
        while let Some(cache) = &self.cache
            && setbacks.changed().await.is_ok()
        {
            cache.clear();
        }
    }

    async fn renew_shared_cache_note(&self, store: &Store) {
        while self.config.redis.is_some() {
            sleep(SHARED_CACHE_NOTE_TTL / 3).await;
            note_shared_cache(store).await;
        }
    }
}

/// Keeps the stored head of the change feed up to date. This saves the first consumer from reading
/// a long stretch of the log, and detects lost changes even when the feed has no consumers.
async fn advance_feed_head(store: &Store) {
    let mut head = Head::default();
    while store.has_log_gaps() {
        sleep(FEED_HEAD_INTERVAL).await;
        match store.feed_head(&head).await {
            Ok(newer) => head = newer,
            Err(error) => {
                tracing::debug!(error = %chain(&error), "cannot advance the head of the change feed");
            }
        }
    }
}
