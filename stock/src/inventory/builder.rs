//! Opens an [`Inventory`] from typed settings. No environment variable is read.

use std::ops::RangeInclusive;
use std::time::Duration;

use redlock::Redlock;

use super::Inventory;
use super::error::{Error, ErrorKind};
use crate::error_chain::chain;
use crate::instance::{Config, Instance, LockSource};
use crate::redis_address::{RedisAddress, is_bare_host};
use crate::repository::RepositoryError;
use crate::settings::{RepositoryKind, Secret};
use crate::store::StoreError;
use crate::store::url::DatabaseUrl;

/// The shortest allowed retention of the log. A request can be retried safely only while its log
/// entries exist.
const MIN_LOG_RETENTION: Duration = Duration::from_hours(1);

/// The shortest and the longest timeout.
const TIMEOUT_RANGE: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_hours(24);

/// No server accepts more connections, and the pool allocates room for all of them at once.
const CONNECTIONS_RANGE: RangeInclusive<u32> = 2..=100_000;

/// The settings of an [`Inventory`]. [`Inventory::builder`] makes one.
#[derive(Debug, Clone)]
#[must_use]
pub struct InventoryBuilder {
    database_url: Secret,
    config: Config,
}

impl InventoryBuilder {
    pub(super) fn new(database_url: &str) -> Self {
        Self {
            database_url: database_url.to_owned().into(),
            config: Config::default(),
        }
    }

    /// Takes a lease from this lock manager for each change of a single record, as `stock serve`
    /// does. Your own code can then hold such changes back by locking the record's
    /// [key](crate::StockKey::lock_key). Inventories do not wait for each other's leases, so a
    /// process that dies stops no sale. Without a quorum, changes go ahead without leases. The
    /// default is the row locks of the database alone.
    ///
    /// The lock manager stays open when the inventory is closed.
    pub fn locks(mut self, redlock: Redlock) -> Self {
        self.config.locks = LockSource::Caller(redlock);
        self
    }

    /// Shares cached records through this Redis. Processes that use the same one see each other's
    /// changes at once, and all others within three seconds. By default a record is cached in this
    /// process only, for half a second.
    pub fn cache(mut self, redis: RedisAddress) -> Self {
        self.config.redis = Some(redis);
        self
    }

    /// Sets how writers are ordered. The default is `Redlock`: concurrent requests share
    /// transactions.
    ///
    /// `Resident` needs [`locks`](Self::locks), and keeps its records in the Redis of
    /// [`cache`](Self::cache).
    pub fn repository(mut self, kind: RepositoryKind) -> Self {
        self.config.repository = kind;
        self
    }

    /// Sets whether the tables are created or updated. The default is true. Otherwise they are only
    /// checked.
    pub fn migrate(mut self, migrate: bool) -> Self {
        self.config.migrates = migrate;
        self
    }

    /// Sets the maximum number of connections to a database server, from 2 to 100,000. The default
    /// is 32.
    pub fn connections(mut self, connections: u32) -> Self {
        self.config.connections = connections;
        self
    }

    /// Sets how long a call may take, from a millisecond to a day. The default is 30 seconds. After
    /// that time, a change of units that was sent fails with `outcome_unknown`, and any other call
    /// with `timeout`. A change, a creation or a rename may still finish afterwards.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.config.request_timeout = timeout;
        self
    }

    /// Deletes log entries and closed holds at this age, at least an hour. By default they are
    /// kept. A request that is retried after that time is applied again.
    pub fn retention(mut self, age: Duration) -> Self {
        self.config.retention = Some(age);
        self
    }

    /// Opens the database, and creates the SQLite file if it does not exist.
    ///
    /// # Errors
    ///
    /// Fails with `invalid_request` for settings that cannot be used, and with `not_ready` if the
    /// database or Redis cannot be used. The message says why, and the error [is
    /// retryable](Error::is_retryable) if a server is down or busy.
    pub async fn open(self) -> Result<Inventory, Error> {
        let config = self.into_config().map_err(Error::invalid)?;
        let instance = Instance::open_with_config(&config).await;
        let instance = instance.map_err(|error| ErrorKind::Open {
            message: chain(error.as_ref()),
            is_retryable: error.chain().any(is_outage),
        })?;
        Ok(Inventory::owning(instance))
    }

    /// Validates the settings and builds the configuration. Errors name this builder's methods
    /// rather than environment variables.
    fn into_config(self) -> Result<Config, String> {
        let database = self.database_url.reveal().parse::<DatabaseUrl>();
        let database = database.map_err(|error| error.to_string())?;
        let config = Config {
            database,
            ..self.config
        };
        if config.is_resident_without_lock_nodes() {
            return Err("the `resident` repository needs lock nodes; set `locks`".into());
        }
        if config.is_resident_without_redis() {
            return Err("the `resident` repository needs a Redis server; set `cache`".into());
        }
        if config
            .redis
            .as_ref()
            .is_some_and(|redis| !is_bare_host(&redis.host))
        {
            return Err("the host of `cache` must be only a name or an address".into());
        }
        if !CONNECTIONS_RANGE.contains(&config.connections) {
            return Err(format!(
                "`connections` is {}; expected 2 to 100000",
                config.connections
            ));
        }
        if !TIMEOUT_RANGE.contains(&config.request_timeout) {
            return Err(format!(
                "`timeout` is {:?}; expected a millisecond to a day",
                config.request_timeout
            ));
        }
        match config.retention {
            Some(age) if age < MIN_LOG_RETENTION => {
                Err(format!("`retention` is {age:?}; expected at least an hour"))
            }
            _ => Ok(config),
        }
    }
}

/// Whether this cause of a failed start can go away without a change of the settings.
fn is_outage(cause: &(dyn std::error::Error + 'static)) -> bool {
    match cause.downcast_ref() {
        Some(RepositoryError::Store(error)) => error.is_outage(),
        Some(error) => error.code().status() == 503,
        None => cause.downcast_ref().is_some_and(StoreError::is_outage),
    }
}
