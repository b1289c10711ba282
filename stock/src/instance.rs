//! A running instance: database, locks, repository, cache, and background tasks. Shutdown ends them in an order that
//! loses nothing.

mod lock_nodes;

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use anyhow::Context;
use tokio::task::JoinHandle;

pub use self::lock_nodes::{LocalNode, Locks, lock_nodes};

use crate::cache::{self, Cached, Warmed};
use crate::domain::operation::StockKey;
use crate::expiry::HoldExpiry;
use crate::failpoint;
use crate::repository::resident::ResidentConfig;
use crate::repository::{Redlocked, Resident, RowLock, StockRepository};
use crate::settings::{LEASE, RepositoryKind, Settings, SettingsError};
use crate::store::{self, Access, DatabaseUrl, Store, Writers};

/// How long to wait for Redis before the cache is warmed.
const WARM_UP: Duration = Duration::from_secs(10);

/// The purpose of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Serves requests, with the lock nodes that all instances on the database share.
    Service,
    /// Runs the demo on a separate record. Visitors can make in-process lock nodes fail. Leases are short, so that
    /// failed nodes vote again soon.
    Demo,
}

/// An instance. Its parts may be used concurrently. [`close`](Self::close) ends it.
#[derive(Debug)]
pub struct Instance {
    kind: RepositoryKind,
    store: Arc<Store>,
    repository: Arc<dyn StockRepository>,
    inner: Inner,
    cache: Option<Cached>,
    locks: Locks,
    expiry: JoinHandle<()>,
}

/// The repository behind the cache. Each kind closes differently.
#[derive(Debug)]
enum Inner {
    RowLock(Arc<RowLock>),
    Redlocked(Arc<Redlocked>),
    Resident(Arc<Resident>),
}

impl Instance {
    /// Opens all parts. Creates or updates the tables first, unless that is switched off.
    ///
    /// # Errors
    ///
    /// [`SettingsError`] for settings that contradict each other, and for other lock nodes than those of the other
    /// instances. Otherwise the error names the server that does not answer, and the cause. All parts are closed again.
    pub async fn open(settings: &Settings, mode: Mode) -> anyhow::Result<Self> {
        failpoint::plant();
        let database = settings.database()?;
        check(settings, &database, mode)?;
        let locks = Locks::new(settings, mode)?;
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
        prepare(settings, mode, store.as_ref(), &database).await?;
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
        let expiry = HoldExpiry::new(unlocking(&store, &inner, cache.as_ref()));
        let retention = prune(store.clone(), settings.retention);
        let expiry = tokio::spawn(async move {
            tokio::join!(expiry.run(), retention);
        });
        Ok(Self {
            kind,
            store,
            repository,
            inner,
            cache,
            locks,
            expiry,
        })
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
        self.expiry.abort();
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
                .release_all(left().min(Duration::from_secs(2)))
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

impl Inner {
    async fn open(settings: &Settings, store: &Arc<Store>, locks: &Locks) -> anyhow::Result<Self> {
        Ok(match (settings.repository, settings.redis()?) {
            (RepositoryKind::RowLock, _) => Self::RowLock(Arc::new(RowLock::new(store.clone()))),
            (RepositoryKind::Redlock, _) => {
                // A request that has begun by then has another second. A later one never begins.
                let timeout = settings.request_timeout;
                let wait = timeout
                    .saturating_sub(Duration::from_secs(1))
                    .max(timeout / 2);
                Self::Redlocked(Arc::new(
                    Redlocked::new(store.clone(), locks.redlock.clone()).wait(wait),
                ))
            }
            (RepositoryKind::Resident, Some(address)) => {
                let (database, lag) = (
                    Some(settings.database()?.to_string()),
                    settings.resident_lag,
                );
                let config = ResidentConfig {
                    database,
                    lag,
                    ..ResidentConfig::new(address.clone())
                };
                let resident = Resident::open(store.clone(), locks.redlock.clone(), config).await;
                Self::Resident(Arc::new(
                    resident.with_context(|| format!("{address} cannot keep resident records"))?,
                ))
            }
            (RepositoryKind::Resident, None) => return Err(no_redis().into()),
        })
    }

    fn repository(&self) -> Arc<dyn StockRepository> {
        match self {
            Self::RowLock(repository) => repository.clone(),
            Self::Redlocked(repository) => repository.clone(),
            Self::Resident(repository) => repository.clone(),
        }
    }

    /// Finishes all requests. False if that takes longer than `within`.
    async fn close(&self, within: Duration) -> bool {
        match self {
            Self::RowLock(_) => true,
            Self::Redlocked(repository) => tokio::time::timeout(within, repository.close())
                .await
                .is_ok(),
            Self::Resident(repository) => match repository.close(within).await {
                Ok(()) => true,
                Err(error) => {
                    tracing::warn!(
                        error = &error as &dyn std::error::Error,
                        "some orders are still only in Redis"
                    );
                    false
                }
            },
        }
    }
}

/// The repository that unlocks expired holds. It uses row locks, so it needs no lock nodes. Resident records need their
/// own repository. The cache learns of each change.
fn unlocking(
    store: &Arc<Store>,
    inner: &Inner,
    cache: Option<&Cached>,
) -> Arc<dyn StockRepository> {
    if let Inner::Resident(resident) = inner {
        return resident.clone();
    }
    let row_lock = Arc::new(RowLock::new(store.clone()));
    match cache {
        Some(cache) => Arc::new(cache.over(row_lock)),
        None => row_lock,
    }
}

/// Checks settings that depend on each other.
fn check(settings: &Settings, database: &DatabaseUrl, mode: Mode) -> Result<(), SettingsError> {
    let kind = settings.repository;
    if kind == RepositoryKind::Resident && settings.redis_host.is_none() {
        return Err(no_redis());
    }
    // A database server may have other instances on other machines.
    let needs_nodes = kind != RepositoryKind::RowLock && matches!(database, DatabaseUrl::MySql(_));
    if mode == Mode::Service && needs_nodes && settings.redlock_nodes.is_none() {
        let reason = "the service uses in-process nodes with SQLite only; list Redis nodes, or use STOCK_REPOSITORY=row-lock";
        return Err(SettingsError::NotSet {
            variable: "REDLOCK_NODES",
            reason: reason.into(),
        });
    }
    Ok(())
}

fn no_redis() -> SettingsError {
    let reason = "resident records (STOCK_REPOSITORY=resident) are kept in Redis".into();
    SettingsError::NotSet {
        variable: "REDIS_HOST",
        reason,
    }
}

/// Creates or updates the tables, or checks them. For a service, also checks the other requirements.
async fn prepare(
    settings: &Settings,
    mode: Mode,
    store: &Store,
    database: &DatabaseUrl,
) -> anyhow::Result<()> {
    let tables = if settings.migrates() {
        store.migrate().await
    } else {
        store.check_schema().await.map(drop)
    };
    tables.with_context(|| format!("the tables of {database} cannot be used"))?;
    if mode == Mode::Service {
        warn_of_forgetfulness(store, database).await;
    }
    // Row locks need no lock nodes, and the demo has its own record.
    if mode == Mode::Demo || settings.repository == RepositoryKind::RowLock {
        return Ok(());
    }
    agree(&settings.nodes()?, store, database).await
}

/// Refuses lock nodes that differ from those of the other instances.
async fn agree(nodes: &[String], store: &Store, database: &DatabaseUrl) -> anyhow::Result<()> {
    let mine = lock_nodes(nodes);
    let agreed = store
        .agree_on_lock_nodes(&mine)
        .await
        .with_context(|| format!("cannot query {database}"))?;
    if agreed == mine {
        return Ok(());
    }
    let reason = format!(
        "the instances on {database} have agreed on other lock nodes. Use their list. To change the list, stop all \
         instances, wait {LEASE:?}, and run `stock locks adopt` with the new REDLOCK_NODES"
    );
    Err(match nodes {
        [] => SettingsError::NotSet {
            variable: "REDLOCK_NODES",
            reason,
        }
        .into(),
        _ => SettingsError::new(
            "REDLOCK_NODES",
            redlock::node::mask_urls(&nodes.join(",")),
            reason,
        )
        .into(),
    })
}

/// Logs a warning if the database may lose answered changes.
async fn warn_of_forgetfulness(store: &Store, database: &DatabaseUrl) {
    match store.durability_warnings().await {
        Ok(settings) => settings.iter().for_each(|setting| {
            tracing::warn!(%database, "COMMITS ARE NOT DURABLE, answered changes can be lost: {setting}");
        }),
        Err(error) => tracing::warn!(%database, %error, "cannot check whether commits are durable"),
    }
}

/// Loads hot records into the cache before the first requests.
async fn warm_up(cache: Cached, keys: Vec<StockKey>) {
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

/// Deletes log entries and closed holds that are older than `retention`, about once an hour. The pauses are random, so
/// that instances do not do this at the same time. It would be harmless.
async fn prune(store: Arc<Store>, retention: Option<Duration>) {
    while let Some(retention) = retention {
        let before = SystemTime::now()
            .checked_sub(retention)
            .unwrap_or(SystemTime::UNIX_EPOCH);
        match store.prune(before).await {
            Ok((0, 0)) => {}
            Ok((logs, holds)) => {
                tracing::info!(logs, holds, "old log entries and closed holds were removed");
            }
            Err(error) => tracing::warn!(
                error = &error as &dyn std::error::Error,
                "old log entries were not removed"
            ),
        }
        tokio::time::sleep(Duration::from_secs(rand::random_range(1_800..5_400))).await;
    }
}
