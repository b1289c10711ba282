//! The repository of an instance, of the kind that its settings name.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use redlock::Redlock;

use super::config::{Config, missing_redis_error};
use crate::error_chain::chain;
use crate::repository::resident::ResidentConfig;
use crate::repository::{Engine, Resident, StockRepository};
use crate::settings::RepositoryKind;
use crate::store::Store;

/// The repository behind the cache. Each kind closes differently.
#[derive(Debug)]
pub(super) enum UncachedRepository {
    Engine(Engine),
    Resident(Arc<Resident>),
}

impl UncachedRepository {
    pub(super) async fn open(
        config: &Config,
        store: &Arc<Store>,
        redlock: Option<Redlock>,
    ) -> anyhow::Result<Self> {
        Ok(match (config.repository, &config.redis) {
            (RepositoryKind::RowLock, _) => Self::Engine(Engine::row_lock(store.clone())),
            (RepositoryKind::Redlock, _) => {
                // Let a request wait for its turn until a second before its timeout, or for half of
                // a short timeout. A request that starts by then has time to finish. One that still
                // waits is rejected, so it cannot change the stock after its client has timed out.
                let timeout = config.request_timeout;
                let wait = timeout
                    .saturating_sub(Duration::from_secs(1))
                    .max(timeout / 2);
                let engine = Engine::group_commit(store.clone(), redlock);
                Self::Engine(engine.with_queue_timeout(wait))
            }
            (RepositoryKind::Resident, Some(address)) => {
                let redlock = redlock.context("resident records need lock nodes")?;
                let config = ResidentConfig {
                    purpose: config.resident_purpose,
                    trusts_redis: config.trusts_redis,
                    lag: config.resident_lag,
                    ..ResidentConfig::new(address.clone())
                };
                let resident = Resident::open(store.clone(), redlock, config).await;
                Self::Resident(Arc::new(
                    resident.with_context(|| format!("{address} cannot keep resident records"))?,
                ))
            }
            (RepositoryKind::Resident, None) => return Err(missing_redis_error().into()),
        })
    }

    pub(super) fn repository(&self) -> Arc<dyn StockRepository> {
        match self {
            Self::Engine(engine) => Arc::new(engine.clone()),
            Self::Resident(repository) => repository.clone(),
        }
    }

    /// Waits for all requests to finish. Returns false if that takes longer than `within`.
    pub(super) async fn close(&self, within: Duration) -> bool {
        match self {
            Self::Engine(engine) => tokio::time::timeout(within, engine.close()).await.is_ok(),
            Self::Resident(repository) => match repository.close(within).await {
                Ok(()) => true,
                Err(error) => {
                    tracing::warn!(
                        error = %chain(&error),
                        "some orders are still only in Redis, because they could not be written to \
                         the database"
                    );
                    false
                }
            },
        }
    }
}
