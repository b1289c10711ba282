//! The repository that takes orders in Redis. Redis decides only whether an order can be placed.
//! The database does everything else.
//!
//! A record becomes resident when it is first locked here. Redis then has its newest row and counts
//! the units of orders that the database does not have yet, the *pending* units. It promises
//! `available_stock` minus `pending`. A script takes the units and adds the order to a stream, and
//! the caller gets its response. The sync task writes these orders to the database through the
//! normal repository.
//!
//! All other operations run in the database, after the orders of their records were written.
//! Counting stock, requests that mix locks with other operations, and those that the stream cannot
//! carry (see `route`) first end the residence of their records. Other repositories reject every
//! change of a resident record until it is [released](Resident::release).
//!
//! # What may be lost
//!
//! A response to a lock says that *Redis* has the order. The database has it some milliseconds
//! later, or after [`ResidentConfig::lag`]. **If Redis loses data in between, these orders are
//! lost, although they were acknowledged**: without persistence all that were not written yet, with
//! `appendfsync everysec` about the last second of them, with `appendfsync always` none. Their
//! units are available again. Nothing that the database has is lost, and no unit is sold twice
//! while Redis keeps its data. All instances must use the same Redis, which `pairing` checks.
//!
//! Responses to locks have the version that was written last.
//!
//! # Request ids
//!
//! An order is looked up in the log before Redis takes it, and all other requests claim their ids
//! in Redis. So a request is replayed or rejected as with the other repositories, wherever the
//! earlier request with its id is. There are two exceptions: the database does not respond, or
//! another kind of repository uses the id while the order waits. The order then keeps its units,
//! and is logged under a new id.

mod batcher;
mod journal;
mod order;
mod pairing;
mod reconcile;
mod redis;
mod release;
mod request;
mod request_ids;
mod residence;
mod route;
mod sync;

use std::sync::Arc;
use std::time::Duration;

use ::redis::{ConnectionInfo, IntoConnectionInfo, RedisResult};
use futures_util::{StreamExt as _, stream};
use redlock::Redlock;
use tokio_util::task::TaskTracker;

use self::batcher::Batcher;
use self::pairing::{RedisNames, ensure_orders_belong_to_database, ignore_database_error};
use self::redis::{NewOrder, ResidentRedis, TakeResult};
use self::request_ids::RequestIdUsage;
use self::residence::ResidenceCache;
use self::sync::WriteBackTask;
use super::{BoxFuture, Engine, StockRepository};
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::domain::request::RequestId;
use crate::engine::{Job, JobResult};
use crate::redis_owner::{Ownership, Purpose};
use crate::repository::error::RepositoryError;
use crate::store::Store;

pub(crate) use self::reconcile::Reconciliation;

/// How long a ping may take to check which Redis the database names.
const PING_NAME_TIMEOUT: Duration = Duration::from_millis(500);

/// Which Redis takes the orders, and how far the database may lag.
#[derive(Debug, Clone)]
pub struct ResidentConfig {
    /// The Redis that takes the orders. It must not evict.
    pub redis: RedisResult<ConnectionInfo>,
    /// Decides whether the repository takes over the waiting orders of another database. By
    /// default it does not.
    pub purpose: Purpose,
    /// Opens and releases records even if the database names another Redis, as the commands for
    /// repairs must. The default is false.
    pub trusts_redis: bool,
    /// How many orders may wait to be written, of all instances together. More are rejected as
    /// [`RepositoryError::Overloaded`]. The default is one million, which takes some 300 MB of
    /// Redis.
    pub backlog: u64,
    /// How long orders may wait before they are written. The default is zero.
    ///
    /// With a lag, a burst of orders does not compete with database writes for the machine,
    /// because the orders are written afterwards. They are written sooner if another
    /// operation, a log or a list of holds needs them, or if half of the `backlog` is used. If
    /// Redis loses data, all waiting orders are lost. A hold's timer starts when its order is
    /// written.
    pub lag: Duration,
    /// How long a request is tried again while Redis does not respond or a record is being loaded.
    /// The default is ten seconds.
    pub retry_timeout: Duration,
}

impl ResidentConfig {
    /// Creates the default settings for this Redis, which you can give as a
    /// [`RedisAddress`](crate::redis_address::RedisAddress) or a URL.
    #[must_use]
    pub fn new(redis: impl IntoConnectionInfo) -> Self {
        let (lag, retry_timeout) = (Duration::ZERO, Duration::from_secs(10));
        Self {
            redis: redis.into_connection_info(),
            purpose: Purpose::Resident,
            trusts_redis: false,
            backlog: 1_000_000,
            lag,
            retry_timeout,
        }
    }
}

/// Takes orders in Redis and writes them to the database. Needs a Tokio runtime. Stops writing when
/// it is dropped; [`close`](Self::close) writes everything first.
#[derive(Debug)]
pub struct Resident {
    db_repository: Engine,
    redis: Arc<ResidentRedis>,
    names: RedisNames,
    trusts_redis: bool,
    /// Looks up request ids in the database's log, in batches.
    log_lookups: Batcher<RequestId, bool>,
    order_batcher: Batcher<NewOrder, TakeResult>,
    residences: ResidenceCache,
    sync: Arc<WriteBackTask>,
    tasks: TaskTracker,
    retry_timeout: Duration,
}

impl Drop for Resident {
    fn drop(&mut self) {
        self.sync.stop();
    }
}

impl Resident {
    /// Opens a repository that writes to this store, and takes leases from this lock manager. It
    /// begins by writing the requests that the first release has left in its journal.
    ///
    /// # Errors
    ///
    /// Returns [`RepositoryError::ResidentUnavailable`] if Redis does not respond or cannot keep
    /// records: it evicts, it is a replica or a cluster, or records are resident in another one.
    /// Returns [`RepositoryError::Store`], and keeps the journal, if its requests cannot be
    /// written.
    pub async fn open(
        store: Arc<Store>,
        redlock: Redlock,
        config: ResidentConfig,
    ) -> Result<Self, RepositoryError> {
        let redis = config.redis.map_err(redis::unavailable_error)?;
        let ownership = Arc::new(Ownership::new(store.clone(), config.purpose));
        if ownership.takes_any_orders() {
            ensure_orders_belong_to_database(&redis, &store).await?;
        }
        let names = RedisNames::new(&redis);
        let redis = Arc::new(ResidentRedis::new(redis, Some(ownership), config.backlog));
        redis.pending_order_count().await?;
        journal::migrate_to_database(&redis, &store).await?;
        let (batcher_store, batcher_redis) = (store.clone(), redis.clone());
        let log_lookups = Batcher::new(move |ids| request::are_logged(batcher_store.clone(), ids));
        let order_batcher = Batcher::new(move |orders| batcher_redis.clone().take_orders(orders));
        let db_repository = Engine::group_commit(store, Some(redlock.clone()));
        let sync = WriteBackTask::new(redis.clone(), db_repository.clone(), redlock, config.lag);
        let resident = Self {
            db_repository,
            redis,
            names,
            trusts_redis: config.trusts_redis,
            log_lookups,
            order_batcher,
            residences: ResidenceCache::new(),
            sync: Arc::new(sync),
            tasks: TaskTracker::new(),
            retry_timeout: config.retry_timeout,
        };
        if !resident.trusts_redis {
            ignore_database_error(resident.name_redis_at_startup().await)?;
        }
        resident.tasks.spawn(resident.sync.clone().run());
        Ok(resident)
    }

    /// Waits until the database has every order that was acknowledged before.
    ///
    /// # Errors
    ///
    /// Returns [`RepositoryError::Overloaded`] if that takes longer than `within`.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: the orders are written all the same.
    pub async fn wait_for_write_back(&self, within: Duration) -> Result<(), RepositoryError> {
        self.sync.wait_until_written(&[], within).await
    }

    /// Waits at most `within` for every order to be written, then stops the sync task. Records stay
    /// resident.
    ///
    /// # Errors
    ///
    /// Fails like [`wait_for_write_back`](Self::wait_for_write_back). Another instance writes what
    /// is left, or this one when it starts again.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: the sync task either keeps running or ends soon after.
    pub async fn close(&self, within: Duration) -> Result<(), RepositoryError> {
        let settled = self.wait_for_write_back(within).await;
        self.sync.stop();
        self.tasks.close();
        self.tasks.wait().await;
        self.db_repository.close().await;
        settled
    }

    /// Whether Redis responds, and no record is resident in another one.
    ///
    /// # Errors
    ///
    /// Returns [`RepositoryError::ResidentUnavailable`] otherwise.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe.
    pub async fn ping(&self) -> Result<(), RepositoryError> {
        self.redis.pending_order_count().await?;
        // A slow database must not look like a fault of Redis.
        let recognised = tokio::time::timeout(PING_NAME_TIMEOUT, self.recognise_redis()).await;
        recognised.map_or(Ok(()), ignore_database_error)
    }

    /// Whether Redis rejects orders because it has reached `maxmemory`.
    pub(crate) async fn is_redis_out_of_memory(&self) -> bool {
        self.redis.is_full().await
    }

    /// If an order with this request id is pending in Redis, waits until it has been written to the
    /// database.
    pub(crate) async fn wait_for_request_write_back(
        &self,
        id: &RequestId,
    ) -> Result<(), RepositoryError> {
        match self.redis.read_id_usage(id).await? {
            RequestIdUsage::Waiting => self.wait_for_write_back(self.retry_timeout).await,
            RequestIdUsage::Claimed | RequestIdUsage::Idle { .. } => Ok(()),
        }
    }
}

impl StockRepository for Resident {
    fn store(&self) -> &Arc<Store> {
        self.db_repository.store()
    }

    fn run(&self, job: Job) -> BoxFuture<'_, JobResult> {
        Box::pin(async move { self.run_with_retries(&job.request).await })
    }

    /// All jobs wait for the same commit loop, so they share its transactions.
    fn run_together(&self, jobs: Vec<Job>) -> BoxFuture<'_, Vec<JobResult>> {
        /// Leaves room for orders in the loop's queue.
        const MAX_CONCURRENT_JOBS: usize = 100;
        let results = stream::iter(jobs).map(|job| self.run(job));
        Box::pin(results.buffered(MAX_CONCURRENT_JOBS).collect())
    }

    /// The record with the units that Redis has promised. Its version is the one that was written
    /// last.
    fn get(&self, key: StockKey) -> BoxFuture<'_, Result<StockRecord, RepositoryError>> {
        Box::pin(self.read_with_pending_locked(key))
    }

    fn write_back<'a>(
        &'a self,
        keys: &'a [StockKey],
    ) -> BoxFuture<'a, Result<(), RepositoryError>> {
        Box::pin(async move {
            self.recognise_redis().await?;
            self.sync.wait_until_written(keys, self.retry_timeout).await
        })
    }
}
