//! The configuration of an instance. It is built either from the settings or by the library's
//! builder.

use std::time::Duration;

use redlock::{Redlock, RestartGuard};

use crate::redis_address::RedisAddress;
use crate::redis_owner::Purpose;
use crate::settings::{RepositoryKind, SettingsError};
#[cfg(feature = "service")]
use crate::settings::{Secret, Settings};
use crate::store::DatabaseUrl;
use crate::store::url::SqliteUrl;
use crate::timing::DEFAULT_LEASE_TTL;

/// Everything that an instance needs in order to open. The defaults are those of the settings,
/// except that there are no lock nodes in this process.
#[derive(Debug, Clone)]
pub(crate) struct Config {
    pub(crate) mode: Mode,
    pub(crate) database: DatabaseUrl,
    pub(crate) connections: u32,
    /// Whether the tables are created or updated. Otherwise they are only checked.
    pub(crate) migrates: bool,
    pub(crate) repository: RepositoryKind,
    pub(crate) locks: LockSource,
    /// The TTL of leases. Ignored if the caller supplies its own lock manager.
    pub(crate) lock_ttl: Duration,
    pub(crate) restart_guard: RestartGuard,
    pub(crate) redis: Option<RedisAddress>,
    pub(crate) resident_lag: Duration,
    pub(crate) resident_purpose: Purpose,
    /// True for a command that must open even if records are resident in another Redis.
    pub(crate) trusts_redis: bool,
    pub(crate) cache_capacity: u64,
    pub(crate) retention: Option<Duration>,
    pub(crate) request_timeout: Duration,
    /// False for a command that leaves the background jobs to the instances of the service.
    pub(crate) has_background_jobs: bool,
}

/// The purpose of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Serves requests, with the lock nodes that all instances on the database share.
    Service,
    /// Runs the demo on separate records. Visitors can make in-process lock nodes fail. Leases are
    /// short, so that failed nodes vote again soon.
    Demo,
}

/// Where leases come from.
#[derive(Debug, Clone)]
pub(crate) enum LockSource {
    /// Nowhere: changes rely on row locks alone.
    None,
    /// Lock nodes in this process.
    #[cfg(feature = "service")]
    InProcess,
    /// The Redis servers with these URLs, which may contain passwords.
    #[cfg(feature = "service")]
    Servers(Vec<Secret>),
    /// The lock manager of a program that uses this library, or that of an instance of the demo.
    Caller(Redlock),
}

#[cfg(feature = "service")]
impl LockSource {
    /// Returns the source to use when no lock nodes are configured. A service on a database server
    /// gets none, because in-process nodes cannot coordinate with instances on other machines.
    fn default_for(database: &DatabaseUrl, mode: Mode) -> Self {
        match (database, mode) {
            (DatabaseUrl::MySql(_), Mode::Service) => Self::None,
            _ => Self::InProcess,
        }
    }
}

impl Default for Config {
    fn default() -> Self {
        Self {
            mode: Mode::Service,
            database: DatabaseUrl::Sqlite(SqliteUrl::new("stock.db")),
            connections: 32,
            migrates: true,
            repository: RepositoryKind::default(),
            locks: LockSource::None,
            lock_ttl: DEFAULT_LEASE_TTL,
            restart_guard: RestartGuard::MaxTtl,
            redis: None,
            resident_lag: Duration::ZERO,
            resident_purpose: Purpose::Resident,
            trusts_redis: false,
            cache_capacity: 100_000,
            retention: None,
            request_timeout: Duration::from_secs(30),
            has_background_jobs: true,
        }
    }
}

impl Config {
    /// Parses the settings, and checks those that depend on each other.
    #[cfg(feature = "service")]
    pub(crate) fn from_settings(settings: &Settings, mode: Mode) -> Result<Self, SettingsError> {
        let database = settings.database()?;
        let nodes = settings.nodes()?;
        let locks = if nodes.is_empty() {
            LockSource::default_for(&database, mode)
        } else {
            LockSource::Servers(nodes.into_iter().map(Secret::from).collect())
        };
        let config = Self {
            mode,
            database,
            connections: settings.database_connections,
            migrates: settings.migrates(),
            repository: settings.repository,
            locks,
            lock_ttl: DEFAULT_LEASE_TTL,
            restart_guard: settings.redlock_restart_guard,
            redis: settings.redis()?,
            resident_lag: settings.resident_lag,
            resident_purpose: Purpose::Resident,
            trusts_redis: false,
            cache_capacity: settings.cache_capacity,
            retention: settings.retention,
            request_timeout: settings.request_timeout,
            has_background_jobs: true,
        };
        if config.is_resident_without_redis() {
            return Err(missing_redis_error());
        }
        if config.is_resident_without_lock_nodes() {
            let reason =
                "resident records need lock nodes, and in-process nodes are for SQLite only";
            return Err(SettingsError::not_set("REDLOCK_NODES", reason));
        }
        Ok(config)
    }

    /// Whether the resident repository is selected, but no Redis is configured.
    pub(crate) fn is_resident_without_redis(&self) -> bool {
        self.repository == RepositoryKind::Resident && self.redis.is_none()
    }

    /// Whether the resident repository is selected, but there are no lock nodes.
    pub(crate) fn is_resident_without_lock_nodes(&self) -> bool {
        self.repository == RepositoryKind::Resident && matches!(self.locks, LockSource::None)
    }

    /// The URLs of the lock nodes. Empty if the nodes are in-process, or if the caller supplied the
    /// lock manager.
    pub(crate) fn node_urls(&self) -> Vec<String> {
        match &self.locks {
            #[cfg(feature = "service")]
            LockSource::Servers(urls) => urls.iter().map(|url| url.reveal().to_owned()).collect(),
            _ => Vec::new(),
        }
    }
}

pub(super) fn missing_redis_error() -> SettingsError {
    let reason = "resident records (STOCK_REPOSITORY=resident) are kept in Redis";
    SettingsError::not_set("REDIS_HOST", reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_library_config_equals_the_default_service_settings() {
        let settings = Settings::from_variables(&[]).unwrap();
        let parsed = Config::from_settings(&settings, Mode::Service).unwrap();
        let expected = Config {
            locks: LockSource::InProcess,
            ..Config::default()
        };
        assert_eq!(format!("{parsed:?}"), format!("{expected:?}"));
    }
}
