//! A running instance: database, locks, repository, cache, and background tasks. Shutdown ends them
//! in an order that loses nothing.
//!
//! A change passes through this stack, which [`Instance::open_with_config`] builds:
//!
//! ```text
//! cache ─► router ─► repository ─► database
//!            └─► the writer's repository, if a service forwards the change
//! ```

mod background;
mod config;
#[cfg(feature = "service")]
mod local_node;
mod lock_nodes;
#[cfg(feature = "service")]
mod locks;
mod repository;
mod requirements;
mod router;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::Context;
use redlock::Redlock;
use tokio::task::JoinHandle;

pub use self::config::Mode;
pub use self::lock_nodes::lock_nodes;
pub(crate) use self::lock_nodes::parsed_lock_nodes;
#[cfg(feature = "service")]
pub(crate) use self::{
    local_node::LocalNode,
    locks::{Locks, check_node_urls},
};

use self::background::BackgroundJobs;
pub(crate) use self::config::{Config, LockSource};
use self::repository::UncachedRepository;
use self::requirements::prepare_database;
use self::router::Router;
use crate::cache::{self, Cached};
use crate::failpoint;
use crate::repository::{Resident, StockRepository};
use crate::settings::RepositoryKind;
#[cfg(feature = "service")]
use crate::settings::Settings;
use crate::store::{self, Locking, Store, StoreOptions};
use crate::timing::DEFAULT_LEASE_TTL;

/// An instance. Its parts may be used concurrently. [`close`](Self::close) ends it.
#[derive(Debug)]
pub struct Instance {
    config: Config,
    store: Arc<Store>,
    repository: Arc<dyn StockRepository>,
    router: Arc<Router>,
    uncached: UncachedRepository,
    cache: Option<Cached>,
    /// `None` if changes rely on row locks alone.
    redlock: Option<Redlock>,
    #[cfg(feature = "service")]
    locks: Locks,
    background: Option<JoinHandle<()>>,
    is_closed: AtomicBool,
}

impl Instance {
    /// Opens all parts. Creates or updates the tables first, unless that is switched off.
    ///
    /// # Errors
    ///
    /// Returns a [`SettingsError`](crate::settings::SettingsError) for settings that contradict
    /// each other, or for lock nodes that differ from those of the other instances. Any other
    /// error names the server that does not respond, and the cause. After an error, the instance
    /// closes the parts that it has opened.
    #[cfg(feature = "service")]
    pub async fn open(settings: &Settings, mode: Mode) -> anyhow::Result<Self> {
        Self::open_with_config(&Config::from_settings(settings, mode)?).await
    }

    /// Opens all parts with a [`Config`] that the library or a command has put together.
    pub(crate) async fn open_with_config(config: &Config) -> anyhow::Result<Self> {
        failpoint::plant_from_env();
        #[cfg(feature = "service")]
        let locks = Locks::new(config)?;
        let locking = match config.repository {
            RepositoryKind::Redlock | RepositoryKind::Resident => Locking::Leases,
            RepositoryKind::RowLock => Locking::RowLocks,
        };
        // With this failpoint, a test need not wait long for the rows of a paused instance.
        let lease = if failpoint::planted("sessions-end-with-lock-ttl") {
            config.lock_ttl
        } else {
            DEFAULT_LEASE_TTL
        };
        let store_options = StoreOptions {
            lease,
            locking,
            connections: config.connections,
        };
        let store = store::open_with(&config.database, store_options).await;
        let store = store.with_context(|| format!("{} cannot be opened", config.database))?;
        let opened = Self::from_store(
            config,
            store.clone(),
            #[cfg(feature = "service")]
            locks,
        )
        .await;
        if opened.is_err() {
            store.close().await;
        }
        opened
    }

    async fn from_store(
        config: &Config,
        store: Arc<Store>,
        #[cfg(feature = "service")] locks: Locks,
    ) -> anyhow::Result<Self> {
        let redlock = match &config.locks {
            LockSource::None => None,
            LockSource::Caller(redlock) => Some(redlock.clone()),
            #[cfg(feature = "service")]
            LockSource::InProcess | LockSource::Servers(_) => Some(locks.redlock.clone()),
        };
        // While two database hosts accept writes, the store uses neither. A long-running service
        // can wait for the operator, so it postpones the startup checks in
        // `prepare_database`. A one-off command runs them now, and fails at once.
        let is_postponed = config.has_background_jobs && !store.has_chosen_host();
        if !is_postponed {
            prepare_database(config, &store).await?;
        }
        let uncached = UncachedRepository::open(config, &store, redlock.clone()).await?;
        let cache_settings = cache::Settings {
            redis: config.redis.clone(),
            capacity: config.cache_capacity,
            ..cache::Settings::default()
        };
        let router = Arc::new(Router::new(uncached.repository()));
        // The `Resident` repository serves its records from Redis already. Use it directly, without
        // the cache and without the router that forwards requests to other instances.
        let cache = (config.repository != RepositoryKind::Resident)
            .then(|| Cached::new(router.clone(), &cache_settings));
        let repository = cache
            .clone()
            .map_or_else(|| uncached.repository(), |cache| Arc::new(cache) as Arc<_>);
        let background = config.has_background_jobs.then(|| {
            let jobs = BackgroundJobs {
                config: config.clone(),
                repository: repository.clone(),
                cache: cache.clone(),
                is_prepared: !is_postponed,
            };
            jobs.start()
        });
        Ok(Self {
            config: config.clone(),
            store,
            repository,
            router,
            uncached,
            cache,
            redlock,
            #[cfg(feature = "service")]
            locks,
            background,
            is_closed: AtomicBool::new(false),
        })
    }

    /// Stops the background jobs.
    pub(crate) fn stop_background(&self) {
        if let Some(background) = &self.background {
            background.abort();
        }
    }

    /// The repository with its cache.
    pub fn repository(&self) -> &Arc<dyn StockRepository> {
        &self.repository
    }

    /// The database.
    pub fn store(&self) -> &Arc<Store> {
        &self.store
    }

    /// The kind of the repository.
    pub fn kind(&self) -> RepositoryKind {
        self.config.repository
    }

    /// The lock manager, unless changes rely on row locks alone.
    pub(crate) fn redlock(&self) -> Option<&Redlock> {
        self.redlock.as_ref()
    }

    /// Whether [`close`](Self::close) has been called.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }

    /// The lock manager and its nodes, as the control room shows them.
    #[cfg(feature = "service")]
    pub fn locks(&self) -> &Locks {
        &self.locks
    }

    /// The cache, if there is one.
    pub fn cache(&self) -> Option<&Cached> {
        self.cache.as_ref()
    }

    /// The resident repository, if this instance uses it.
    pub fn resident(&self) -> Option<&Resident> {
        match &self.uncached {
            UncachedRepository::Resident(resident) => Some(resident),
            _ => None,
        }
    }

    /// The configuration that the instance was opened with.
    pub(crate) fn config(&self) -> &Config {
        &self.config
    }

    /// The router, which sits between the cache and the repository.
    pub(crate) fn router(&self) -> &Router {
        &self.router
    }

    /// Shuts the instance down: finishes requests and responds to them, writes orders of resident
    /// records to the database, releases leases, and closes connections. Each step may take until
    /// `within` is over. Returns false if a step took longer. Acknowledged changes are safe in any
    /// case.
    ///
    /// # Cancel safety
    ///
    /// Not cancel-safe: the remaining parts end with the process.
    pub async fn close(&self, within: Duration) -> bool {
        let until = Instant::now() + within;
        let left = || {
            until
                .saturating_duration_since(Instant::now())
                .max(Duration::from_millis(100))
        };
        self.is_closed.store(true, Ordering::Relaxed);
        self.stop_background();
        let mut clean = true;
        let mut step = |name: &'static str, done: bool| {
            if !done {
                tracing::warn!(step = name, "a shutdown step timed out");
                clean = false;
            }
        };
        step("repository", self.uncached.close(left()).await);
        if let Some(cache) = &self.cache {
            // Wait at most a second for the cache, so that an unreachable Redis does not delay the
            // shutdown. The other instances find the remaining changes in the log.
            let flush_timeout = left().min(Duration::from_secs(1));
            if !cache.flush(flush_timeout).await {
                tracing::info!("some records were not written to the cache in Redis");
            }
            cache.disconnect();
        }
        if let Some(redlock) = &self.redlock {
            let release_timeout = left().min(Duration::from_secs(2));
            step("leases", redlock.close(release_timeout).await);
        }
        step(
            "database",
            tokio::time::timeout(left(), self.store.close())
                .await
                .is_ok(),
        );
        clean
    }
}
