//! Opens an [`Inventory`] from typed settings. No environment variable is read.

use std::sync::Arc;
use std::time::Duration;

use redlock::Redlock;

use super::Inventory;
use super::error::{Error, ErrorKind};
use crate::instance::{Instance, Mode};
use crate::redis_address::RedisAddress;
use crate::settings::{RepositoryKind, Secret, Settings};
use crate::store::DatabaseUrl;

/// The shortest time for which the log is kept. Requests can be repeated safely only within that time.
const SHORTEST_RETENTION: Duration = Duration::from_secs(3_600);

/// The settings of an [`Inventory`]. [`Inventory::builder`] makes one.
#[derive(Debug, Clone)]
#[must_use]
pub struct InventoryBuilder {
    settings: Settings,
    locks: Option<Redlock>,
    repository: Option<RepositoryKind>,
}

impl InventoryBuilder {
    pub(super) fn new(database_url: &str) -> Self {
        let mut settings = Settings::from_variables(&[]).expect("every setting has a default");
        settings.database_url = Some(database_url.to_owned().into());
        Self {
            settings,
            locks: None,
            repository: None,
        }
    }

    /// Takes leases from this lock manager, and lets concurrent requests share transactions. All processes on the
    /// database should use the same lock nodes. The default is the row locks of the database alone.
    ///
    /// The lock manager stays open when the inventory is closed.
    pub fn locks(mut self, redlock: Redlock) -> Self {
        self.locks = Some(redlock);
        self
    }

    /// Shares cached records through this Redis. All processes on the database must use the same one. By default a
    /// record is cached in this process only, for half a second.
    pub fn cache(mut self, redis: RedisAddress) -> Self {
        self.settings.redis_host = Some(redis.host.into());
        self.settings.redis_port = redis.port;
        self.settings.redis_password = redis.password.map(Secret::from);
        self.settings.redis_db = redis.db;
        self.settings.redis_tls = redis.tls;
        self
    }

    /// Sets how writers are ordered. The default is `Redlock` with [`locks`](Self::locks), and `RowLock` without.
    ///
    /// `Resident` keeps its records in the Redis of [`cache`](Self::cache). On SQLite, `Redlock` and `Resident` use
    /// lock nodes in this process unless `locks` is set.
    pub fn repository(mut self, kind: RepositoryKind) -> Self {
        self.repository = Some(kind);
        self
    }

    /// Sets whether the tables are created or updated. The default is true. Otherwise they are only checked.
    pub fn migrate(mut self, migrate: bool) -> Self {
        self.settings.migrate = migrate;
        self
    }

    /// Sets the most connections to a database server, at least 2. The default is 32.
    pub fn connections(mut self, connections: u32) -> Self {
        self.settings.database_connections = connections;
        self
    }

    /// Deletes log entries and closed holds at this age, at least an hour. By default they are kept. A request that is
    /// repeated after that time is carried out again.
    pub fn retention(mut self, age: Duration) -> Self {
        self.settings.retention = Some(age);
        self
    }

    /// Opens the database, and makes a SQLite file that is missing.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`] for settings that cannot be used. [`ErrorKind::Open`] names the server that failed.
    pub async fn open(mut self) -> Result<Inventory, Error> {
        self.settings.repository = self.repository.unwrap_or(match self.locks {
            Some(_) => RepositoryKind::Redlock,
            None => RepositoryKind::RowLock,
        });
        self.check().map_err(Error::invalid)?;
        let instance = match self.locks {
            Some(redlock) => Instance::open_with_locks(&self.settings, redlock).await,
            None => Instance::open(&self.settings, Mode::Service).await,
        };
        let instance =
            instance.map_err(|error| ErrorKind::Open(Arc::from(error.into_boxed_dyn_error())))?;
        Ok(instance.into())
    }

    /// The instance checks much of this too, but its errors name environment variables.
    fn check(&self) -> Result<(), String> {
        let settings = &self.settings;
        let url = settings.database_url.as_ref().map_or("", Secret::reveal);
        let url = url
            .parse::<DatabaseUrl>()
            .map_err(|error| error.to_string())?;
        let kind = settings.repository;
        let is_server = matches!(url, DatabaseUrl::MySql(_));
        if is_server && kind != RepositoryKind::RowLock && self.locks.is_none() {
            return Err(format!(
                "the repository `{kind}` needs `locks` on a database server"
            ));
        }
        if kind == RepositoryKind::Resident && settings.redis_host.is_none() {
            return Err("the repository `resident` needs the Redis of `cache`".into());
        }
        if let connections @ ..2 = settings.database_connections {
            return Err(format!(
                "`connections` is {connections}; expected at least 2"
            ));
        }
        match settings.retention {
            Some(age) if age < SHORTEST_RETENTION => {
                Err(format!("`retention` is {age:?}; expected at least an hour"))
            }
            _ => Ok(()),
        }
    }
}
