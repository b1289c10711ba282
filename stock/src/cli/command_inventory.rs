//! Opens an [`Inventory`] for commands that run alongside the service's instances.

use std::path::PathBuf;
use std::time::Duration;

use crate::cache;
use crate::instance::{Config, Instance, Mode};
use crate::inventory::Inventory;
use crate::settings::{RepositoryKind, Settings};
use crate::store::DatabaseUrl;

/// The flag prefixes of the settings that these commands use, and show in their help.
pub(super) const SHOWN_FLAG_PREFIXES: &[&str] = &[
    "database-url",
    "database-password",
    "no-migrate",
    "redis",
    "redlock-nodes",
    "repository",
];

/// How long one call of a command may take. `STOCK_REQUEST_TIMEOUT` is meant for clients that wait,
/// and could be too short for a batch of an import.
const COMMAND_CALL_TIMEOUT: Duration = Duration::from_hours(1);

/// How long a command waits for the shared cache to respond.
pub(super) const SHARED_CACHE_TIMEOUT: Duration = Duration::from_secs(10);

/// Like [`open`], but for read-only commands. Fails if the tables are from an older version,
/// instead of migrating them.
pub(super) async fn open_read_only(settings: &Settings) -> anyhow::Result<Inventory> {
    let mut config = command_config(settings)?;
    config.migrates = false;
    // Do without the shared cache, because claiming it may write to the database.
    config
        .redis
        .take_if(|_| config.repository != RepositoryKind::Resident);
    open_and_wait_for_write_back(&config).await
}

/// Opens the inventory, and waits until all orders acknowledged so far have reached the database.
/// Expiring holds and pruning the log are left to the service's instances.
pub(super) async fn open(settings: &Settings) -> anyhow::Result<Inventory> {
    open_and_wait_for_write_back(&command_config(settings)?).await
}

fn command_config(settings: &Settings) -> anyhow::Result<Config> {
    let mut settings = settings.clone();
    // Use the database's row locks instead of Redlock. Only a request for a single record takes a
    // Redlock lease, and a command's requests have many records. So the lock nodes would only be
    // one more thing that can fail.
    if settings.repository == RepositoryKind::Redlock {
        settings.repository = RepositoryKind::RowLock;
    }
    settings.cache_capacity = 0;
    Ok(Config {
        has_background_jobs: false,
        request_timeout: COMMAND_CALL_TIMEOUT,
        ..Config::from_settings(&settings, Mode::Service)?
    })
}

async fn open_and_wait_for_write_back(config: &Config) -> anyhow::Result<Inventory> {
    let instance = Instance::open_with_config(config).await?;
    let inventory = Inventory::owning(instance);
    inventory.wait_for_write_back().await?;
    Ok(inventory)
}

/// Waits until the shared Redis has notified the instances of all changes so far. Returns `false`
/// if Redis does not respond.
pub(super) async fn flush_cache_updates(inventory: &Inventory) -> bool {
    match inventory.instance().cache() {
        Some(cache) => cache.flush(SHARED_CACHE_TIMEOUT).await,
        None => true,
    }
}

/// Instances without a shared Redis are not notified of changes, so this waits until their cached
/// records have expired.
pub(super) async fn wait_for_expiry_of_unshared_caches(settings: &Settings) {
    if settings.redis_host.is_none() {
        tokio::time::sleep(cache::Settings::default().ttl_without_redis).await;
    }
}

/// Returns the path of the configured SQLite file if that file does not exist.
pub(super) fn missing_sqlite_file(settings: &Settings) -> anyhow::Result<Option<PathBuf>> {
    Ok(match settings.database()? {
        DatabaseUrl::Sqlite(file) if matches!(file.path.try_exists(), Ok(false)) => Some(file.path),
        _ => None,
    })
}
