//! Checks that the database and the Redis belong together.
//!
//! Two Redis servers would each sell the same units. So the database names its Redis by address,
//! and keeps that name while records are resident. If the database has another address or none, an
//! instance recognises the right Redis by the epochs of its records. An empty Redis at the named
//! address has lost its data, and is loaded again.

use std::net::IpAddr;

use futures_util::future::try_join_all;
use redis::{ConnectionAddr, ConnectionInfo, ErrorKind};
use redlock::internals::Mutex;

use super::Resident;
use super::redis::{ResidentRedis, unavailable_error};
use crate::domain::record::StockRow;
use crate::domain::request::Request;
use crate::error_chain::chain;
use crate::repository::StockRepository as _;
use crate::repository::error::RepositoryError;
use crate::store::resident_redis::RedisName;
use crate::store::{MAX_PAGE, PageSize, Store};

/// How many resident records are looked up to recognise a Redis.
const RECORDS_TO_RECOGNISE_REDIS: u32 = 100;

/// The names under which the database may know this instance's Redis.
#[derive(Debug)]
pub(super) struct RedisNames {
    own: RedisName,
    /// Another instance's name for it.
    recognised: Mutex<Option<RedisName>>,
}

impl RedisNames {
    pub(super) fn new(redis: &ConnectionInfo) -> Self {
        let (host, port) = match redis.addr() {
            ConnectionAddr::Tcp(host, port) | ConnectionAddr::TcpTls { host, port, .. } => {
                (host.as_str(), *port)
            }
            _ => ("localhost", 0),
        };
        // Each machine has a loopback of its own.
        let is_loopback =
            host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let machine = is_loopback
            .then(redlock::internals::host_name)
            .unwrap_or_default();
        let db = redis.redis_settings().db();
        Self {
            own: RedisName::new(&format!("{machine} {host}:{port}/{db}")),
            recognised: Mutex::default(),
        }
    }
}

impl Resident {
    /// Returns the database's name for this Redis, or `None` if it has none and may get one. Fails
    /// if records are resident in another Redis.
    pub(super) async fn recognise_redis(&self) -> Result<Option<RedisName>, RepositoryError> {
        let named = self.store().resident_redis().await?;
        if named.is_some() && [Some(self.names.own), *self.names.recognised.lock()].contains(&named)
        {
            return Ok(named);
        }
        let size = PageSize::clamped(RECORDS_TO_RECOGNISE_REDIS);
        let rows = self.store().residents(None, size).await?.items;
        if rows.is_empty() {
            return Ok(None);
        }
        let read = |row: &StockRow| self.redis.read_record_state(row.record.key);
        let in_redis = try_join_all(rows.iter().map(read)).await?;
        let mut both = rows.iter().zip(in_redis);
        if !both.any(|(row, seen)| seen.epoch == row.resident_epoch) {
            return Err(mismatch_error(
                "records are resident in another Redis",
                "use the REDIS_HOST, REDIS_PORT and REDIS_DB of the other instances. If that Redis \
                 has lost its data, or this database is a test copy, run `stock residents release \
                 --force`",
            ));
        }
        *self.names.recognised.lock() = named;
        Ok(named)
    }

    /// Makes the database name this Redis by this instance's address. The Redis may have moved, and
    /// its former address must no longer count.
    pub(super) async fn name_redis_at_startup(&self) -> Result<(), RepositoryError> {
        let (name, own) = (self.name_redis().await?, self.names.own);
        if name != own {
            self.store().rename_resident_redis(name, own).await?;
        }
        Ok(())
    }

    /// Like [`recognise_redis`](Self::recognise_redis), but tries to store a name if there is none.
    /// Another Redis may have been faster, so a transaction must require the name.
    pub(super) async fn name_redis(&self) -> Result<RedisName, RepositoryError> {
        if let Some(name) = self.recognise_redis().await? {
            return Ok(name);
        }
        self.store().name_resident_redis(self.names.own).await?;
        Ok(self.names.own)
    }
}

/// Keeps only an error of Redis. An instance can start and take orders while its database cannot be
/// written, and moving a record checks the name again.
pub(super) fn ignore_database_error<T>(
    result: Result<T, RepositoryError>,
) -> Result<(), RepositoryError> {
    match result {
        Err(RepositoryError::Store(error)) => {
            tracing::debug!(error = %chain(&error), "cannot check which Redis the database names");
            Ok(())
        }
        result => result.map(drop),
    }
}

/// Fails if orders are waiting in Redis, and the database has none of their records. It would
/// reject them all, and so take them from the right database.
pub(super) async fn ensure_orders_belong_to_database(
    redis: &ConnectionInfo,
    store: &Store,
) -> Result<(), RepositoryError> {
    // Connect without claiming the Redis.
    let redis = ResidentRedis::new(redis.clone(), None, 0);
    let orders = redis.oldest_orders(MAX_PAGE as usize).await?;
    let requests = orders.iter().filter_map(|order| order.request.as_ref());
    let keys = Vec::from_iter(requests.flat_map(Request::keys).take(MAX_PAGE as usize));
    if keys.is_empty() || !store.read_many(&keys).await?.is_empty() {
        return Ok(());
    }
    Err(mismatch_error(
        "the database has none of the records whose orders are waiting",
        "use the DATABASE_URL of the instances. If the database was restored from before those \
         records, first create them with their old ids, using STOCK_REPOSITORY=redlock",
    ))
}

fn mismatch_error(cause: &'static str, advice: &str) -> RepositoryError {
    unavailable_error((ErrorKind::InvalidClientConfig, cause, advice.to_owned()).into())
}
