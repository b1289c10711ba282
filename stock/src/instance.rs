//! A running instance: database, locks, repository, cache, and background tasks. Shutdown ends them in an order that
//! loses nothing.

mod inner;
mod local_node;
mod lock_nodes;
mod mode;
mod requirements;
mod warm_up;

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use redlock::Redlock;
use tokio::task::JoinHandle;

pub use self::local_node::LocalNode;
pub use self::lock_nodes::{Locks, lock_nodes};
pub use self::mode::Mode;

use self::inner::Inner;
use self::requirements::{check, prepare};
use self::warm_up::warm_up;
use crate::cache::{self, Cached};
use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::domain::request::RequestId;
use crate::expiry::HoldExpiry;
use crate::repository::{RepositoryError, Resident, StockRepository};
use crate::settings::{LEASE, RepositoryKind, Settings};
use crate::store::{self, Access, Store, Writers};
use crate::{failpoint, retention};

/// An instance. Its parts may be used concurrently. [`close`](Self::close) ends it.
#[derive(Debug)]
pub struct Instance {
    kind: RepositoryKind,
    store: Arc<Store>,
    repository: Arc<dyn StockRepository>,
    inner: Inner,
    cache: Option<Cached>,
    locks: Locks,
    /// Unlocks expired holds, and deletes old log entries.
    background: Option<JoinHandle<()>>,
}

impl Instance {
    /// Opens all parts. Creates or updates the tables first, unless that is switched off.
    ///
    /// # Errors
    ///
    /// [`SettingsError`](crate::settings::SettingsError) for settings that contradict each other, and for other lock
    /// nodes than those of the other instances. Otherwise the error names the server that does not answer, and the
    /// cause. All parts are closed again.
    pub async fn open(settings: &Settings, mode: Mode) -> anyhow::Result<Self> {
        let instance = Self::open_without_background(settings, mode).await?;
        Ok(instance.with_background(settings))
    }

    /// Like [`open`](Self::open), but the instance neither unlocks expired holds nor prunes the log.
    pub(crate) async fn open_without_background(
        settings: &Settings,
        mode: Mode,
    ) -> anyhow::Result<Self> {
        failpoint::plant();
        let database = settings.database()?;
        check(settings, &database, mode)?;
        Self::open_store(settings, mode, Locks::new(settings, mode)?).await
    }

    /// Like [`open`](Self::open), with the lock manager of the caller in place of the lock nodes of the settings.
    pub(crate) async fn open_with_locks(
        settings: &Settings,
        redlock: Redlock,
    ) -> anyhow::Result<Self> {
        let instance = Self::open_store(settings, Mode::Service, Locks::of_caller(redlock)).await?;
        Ok(instance.with_background(settings))
    }

    async fn open_store(settings: &Settings, mode: Mode, locks: Locks) -> anyhow::Result<Self> {
        let database = settings.database()?;
        let writers = match settings.repository {
            RepositoryKind::Redlock | RepositoryKind::Resident => Writers::HoldLeases,
            RepositoryKind::RowLock => Writers::Queue,
        };
        let access = Access {
            lease: LEASE,
            writers,
            connections: settings.database_connections,
        };
        let store = store::open_with(&database, access).await;
        let store = store.with_context(|| format!("{database} cannot be opened"))?;
        let opened = Self::over(settings, mode, store.clone(), locks).await;
        if opened.is_err() {
            store.close().await;
        }
        opened
    }

    async fn over(
        settings: &Settings,
        mode: Mode,
        store: Arc<Store>,
        locks: Locks,
    ) -> anyhow::Result<Self> {
        let (kind, database) = (settings.repository, settings.database()?);
        prepare(settings, mode, store.as_ref(), &database, &locks).await?;
        let inner = Inner::open(settings, &store, &locks).await?;
        // Resident records are in Redis already, so they are not cached.
        let near = cache::Settings {
            redis: settings.redis()?,
            database: Some(database.to_string()),
            capacity: settings.cache_capacity,
            ..cache::Settings::default()
        };
        let cache =
            (kind != RepositoryKind::Resident).then(|| Cached::new(inner.repository(), &near));
        let repository = cache
            .clone()
            .map_or_else(|| inner.repository(), |cache| Arc::new(cache) as Arc<_>);
        if let Some(cache) = cache.clone().filter(|_| !settings.cache_warm.is_empty()) {
            tokio::spawn(warm_up(cache, settings.cache_warm.clone()));
        }
        Ok(Self {
            kind,
            store,
            repository,
            inner,
            cache,
            locks,
            background: None,
        })
    }

    fn with_background(mut self, settings: &Settings) -> Self {
        let expiry = HoldExpiry::new(self.inner.for_expiry(&self.store, self.cache.as_ref()));
        let retention = retention::run(self.store.clone(), settings.retention);
        self.background = Some(tokio::spawn(async move {
            tokio::join!(expiry.run(), retention);
        }));
        self
    }

    /// Stops unlocking expired holds and pruning the log.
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
        self.kind
    }

    /// The lock manager and its nodes.
    pub fn locks(&self) -> &Locks {
        &self.locks
    }

    /// The cache, if there is one.
    pub fn cache(&self) -> Option<&Cached> {
        self.cache.as_ref()
    }

    /// The resident repository, if this instance uses it.
    pub fn resident(&self) -> Option<&Resident> {
        match &self.inner {
            Inner::Resident(resident) => Some(resident),
            _ => None,
        }
    }

    /// Notes records that a caller gets from the database, so that the cache has no older ones.
    pub(crate) fn saw(&self, versions: impl IntoIterator<Item = (StockKey, u64)>) {
        if let Some(cache) = &self.cache {
            for (key, version) in versions {
                cache.saw(key, version);
            }
        }
    }

    /// The log entries of a request that was answered, also if it still waits in Redis.
    pub(crate) async fn find_request(
        &self,
        id: &RequestId,
    ) -> Result<Vec<LogEntry>, RepositoryError> {
        let ids = std::slice::from_ref(id);
        let entries = self.store.find_requests(ids).await?;
        let Some(resident) = self.resident().filter(|_| entries.is_empty()) else {
            return Ok(entries);
        };
        resident.write_back_request(id).await?;
        Ok(self.store.find_requests(ids).await?)
    }

    /// Shuts the instance down: finishes and answers requests, writes orders of resident records to the database,
    /// releases leases, and closes connections. Each step may take until `within` is over. Returns false if a step took
    /// longer. Answered changes are safe in any case.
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
        self.stop_background();
        let mut clean = true;
        let mut step = |name: &'static str, done: bool| {
            if !done {
                tracing::warn!(step = name, "a step of the shutdown took too long");
                clean = false;
            }
        };
        step("repository", self.inner.close(left()).await);
        if let Some(cache) = &self.cache {
            // An unreachable Redis must not delay the shutdown. Its old records expire.
            let patience = left().min(Duration::from_secs(1));
            if !cache.flush(patience).await {
                tracing::info!("some records were not written to the cache in Redis");
            }
        }
        step(
            "leases",
            self.locks
                .redlock
                .close(left().min(Duration::from_secs(2)))
                .await,
        );
        step(
            "database",
            tokio::time::timeout(left(), self.store.close())
                .await
                .is_ok(),
        );
        clean
    }
}
