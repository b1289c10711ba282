//! A repository with the cache in front of it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use redis::RedisResult;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::Settings;
use super::local::ReadStamp;
use super::redis_task;
use super::shared::Shared;
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::unit_of_work::Rejection;
use crate::engine::{Job, JobError, JobResult};
use crate::finish_on_drop::FinishOnDrop;
use crate::repository::error::RepositoryError;
use crate::repository::{BoxFuture, Level, Read, StockRepository};
use crate::store::{Creation, Store};

/// A record whose read took longer than this is not written to Redis. A newer version may have been
/// cached and have expired during the read, and the old one must not take its place.
pub(super) const MAX_READ_TIME_FOR_REDIS_WRITE: Duration = Duration::from_secs(5);

/// A repository with a cache: a read of one record tries this process, then Redis, then the
/// database.
///
/// Do not use it with the resident repository, whose records are in Redis anyway.
#[derive(Debug, Clone)]
pub struct Cached {
    inner: Arc<dyn StockRepository>,
    pub(super) shared: Arc<Shared>,
    task: Option<Arc<AbortOnDropHandle<RedisResult<!>>>>,
}

impl Cached {
    /// Puts a cache in front of a repository. A task connects to Redis, for as long as a clone of
    /// this value lives.
    ///
    /// # Panics
    ///
    /// Panics if it is called outside a Tokio runtime.
    #[must_use]
    pub fn new(inner: Arc<dyn StockRepository>, settings: &Settings) -> Self {
        let shared = Arc::new(Shared::new(settings, inner.store().clone()));
        let task = settings.redis.clone().map(|address| {
            let task = redis_task::run(shared.clone(), address, settings.clone());
            Arc::new(AbortOnDropHandle::new(tokio::spawn(task)))
        });
        Self {
            inner,
            shared,
            task,
        }
    }

    /// Returns the same cache in front of another repository on the same database.
    #[cfg(feature = "internals")]
    #[must_use]
    pub fn over(&self, inner: Arc<dyn StockRepository>) -> Self {
        Self {
            inner,
            ..self.clone()
        }
    }

    /// Waits until Redis has the records that this process has queued. Returns false if that takes
    /// longer than `within`.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe.
    pub async fn flush(&self, within: Duration) -> bool {
        timeout(within, self.shared.pending.wait_until_empty())
            .await
            .is_ok()
    }

    /// Waits until Redis responds, has caught up with the log, and passes on the messages of other
    /// instances. Returns false if that takes longer than `within`.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe.
    pub async fn connected(&self, within: Duration) -> bool {
        self.shared.has_redis
            && timeout(within, self.shared.wait_until_connected())
                .await
                .is_ok()
    }

    /// Disconnects from Redis, so that a closed instance does not count as running.
    pub(crate) fn disconnect(&self) {
        if let Some(task) = &self.task {
            task.abort();
            self.shared.set_read_connection(None);
        }
    }

    /// Whether the cache is connected to Redis, and so reads the head of the log once a second.
    pub(crate) fn follows_log(&self) -> bool {
        self.shared.is_connected()
    }

    /// Clears the caches of all instances, because the database may have lost changes.
    pub(crate) fn clear_on_all_instances(&self) {
        self.shared.clear_everywhere();
    }

    /// How many times the cache has been cleared.
    pub(crate) fn clear_count(&self) -> u64 {
        self.shared.local.clear_count()
    }

    /// Reads these records from Redis. A record is `None` if Redis lacks it, or if this instance
    /// knows a newer version.
    pub(super) async fn read_from_redis(&self, keys: &[StockKey]) -> Vec<Option<StockRecord>> {
        let Some((generation, mut found)) = self.shared.redis.read(keys).await else {
            return vec![None; keys.len()];
        };
        self.shared.clear_if_new_generation(generation);
        for record in &mut found {
            *record = record.filter(|record| !self.shared.is_outdated(record));
        }
        found
    }

    async fn read_from_nearest_level(&self, key: StockKey) -> Result<Read, RepositoryError> {
        if let Some(record) = self.shared.local.get(key) {
            return Ok(Read {
                record,
                level: Level::Local,
            });
        }
        // Box the future, so that a cache hit does not have to copy the large state of a database
        // query.
        Box::pin(self.read_after_local_miss(key)).await
    }

    async fn read_after_local_miss(&self, key: StockKey) -> Result<Read, RepositoryError> {
        let min_version = self.shared.local.min_version(key);
        match self
            .shared
            .single_flight
            .join(key, self.fetch_from_redis_or_database(key))
            .await
        {
            // Read the database again if the shared query returned an older version than this
            // instance has already shown. That query was in flight before the caller joined it.
            Ok(found) if found.record.version < min_version => self.fetch_from_database(key).await,
            found => found,
        }
    }

    async fn fetch_from_redis_or_database(&self, key: StockKey) -> Result<Read, RepositoryError> {
        let stamp = self.shared.local.new_read_stamp();
        if let [Some(record)] = self.read_from_redis(&[key]).await[..] {
            self.shared.local.put_unless_outdated(record, stamp);
            return Ok(Read {
                record,
                level: Level::Redis,
            });
        }
        self.fetch_from_database(key).await
    }

    async fn fetch_from_database(&self, key: StockKey) -> Result<Read, RepositoryError> {
        let stamp = self.shared.local.new_read_stamp();
        let started = Instant::now();
        let record = self.inner.get(key).await?;
        self.shared.local.put_unless_outdated(record, stamp);
        if started.elapsed() < MAX_READ_TIME_FOR_REDIS_WRITE {
            self.shared.queue_write(record, stamp);
        }
        Ok(Read {
            record,
            level: Level::Database,
        })
    }

    /// Runs a job, and updates the cache from its result.
    async fn run_and_cache(self, job: Job) -> JobResult {
        let stamp = self.shared.local.new_read_stamp();
        let keys = job.keys.clone();
        let result = self.inner.run(job).await;
        self.update_from_result(&result, keys, stamp).await;
        result
    }

    async fn run_together_and_cache(self, jobs: Vec<Job>) -> Vec<JobResult> {
        let stamp = self.shared.local.new_read_stamp();
        let keys: Vec<_> = jobs.iter().map(|job| job.keys.clone()).collect();
        let results = self.inner.run_together(jobs).await;
        for (result, keys) in results.iter().zip(keys) {
            self.update_from_result(result, keys, stamp).await;
        }
        results
    }

    /// Caches the records in a job's result. If its outcome is unknown, the log will tell.
    async fn update_from_result(&self, result: &JobResult, keys: Vec<StockKey>, stamp: ReadStamp) {
        match result {
            // The request was a retry, so its response repeats the records of the first response,
            // which may be outdated by now. Do not cache them. Note only their versions, so that
            // later reads return nothing older.
            Ok(answer) if answer.replayed => {
                for record in &answer.records {
                    self.note_version_seen_by_caller(record.key, record.version);
                }
            }
            Ok(answer) => self.cache_if_changed(&answer.records, stamp),
            Err(JobError::Rejected {
                rejection: Rejection::NotFound { .. } | Rejection::Conflict { .. },
                ..
            }) => {}
            // The request was rejected, perhaps as sold out, but the rejection does not include the
            // current records. Read them again, so that the cache does not show units that are
            // sold.
            Err(JobError::Rejected { records, .. }) if records.is_empty() && !keys.is_empty() => {
                Box::pin(self.refresh_from_database(keys)).await;
            }
            Err(JobError::Rejected { records, .. }) => self.cache_if_changed(records, stamp),
            Err(_) => {}
        }
    }

    /// Records that a caller has seen this version, so that later reads never return an older one.
    pub(crate) fn note_version_seen_by_caller(&self, key: StockKey, version: u64) {
        self.shared.local.raise_min_version(key, version);
    }

    /// Notes that a caller was told that this record exists.
    ///
    /// Later reads start a new query, because a query in flight may predate the record and return
    /// "not found".
    pub(crate) fn note_existence_seen_by_caller(&self, record: &StockRecord) {
        // Skip a new record, whose version is 0, because no read can return an older version. Each
        // noted version takes a cache entry, so a large import would otherwise evict other records.
        if record.version > 0 {
            self.note_version_seen_by_caller(record.key, record.version);
        }
        self.shared.single_flight.stop_sharing(record.key);
    }

    /// Caches the records that came with a response. That includes a rejection, so that a read
    /// after "sold out" does not show available units.
    ///
    /// Records that the cache already has are skipped, so that requests for a sold-out item and the
    /// unchanged lines of a cart cause no writes to Redis.
    fn cache_if_changed(&self, records: &[StockRecord], stamp: ReadStamp) {
        for record in records {
            if self.shared.local.get(record.key) != Some(*record) {
                self.cache_committed(*record, stamp);
            }
        }
    }

    /// Reads these records from the database and caches them, because the cache may be outdated.
    pub(crate) async fn refresh_from_database(&self, keys: Vec<StockKey>) {
        let stamp = self.shared.local.new_read_stamp();
        let read = self.inner.store().read_many(&keys);
        if let Ok(Ok(rows)) = timeout(MAX_READ_TIME_FOR_REDIS_WRITE, read).await {
            let rows = rows.iter().filter(|row| row.resident_epoch.is_none());
            let records: Vec<_> = rows.map(|row| row.record).collect();
            self.cache_if_changed(&records, stamp);
        }
    }

    /// Caches a record in this process, and queues it for Redis.
    fn cache_committed(&self, record: StockRecord, stamp: ReadStamp) {
        self.shared.local.put_unless_outdated(record, stamp);
        self.shared.queue_write(record, stamp);
        self.shared.single_flight.stop_sharing(record.key);
    }
}

impl StockRepository for Cached {
    fn store(&self) -> &Arc<Store> {
        self.inner.store()
    }

    /// Continues if the future is dropped, so that the cache learns of the change.
    fn run(&self, job: Job) -> BoxFuture<'_, JobResult> {
        Box::pin(FinishOnDrop::new(self.clone().run_and_cache(job)))
    }

    fn run_together(&self, jobs: Vec<Job>) -> BoxFuture<'_, Vec<JobResult>> {
        Box::pin(FinishOnDrop::new(self.clone().run_together_and_cache(jobs)))
    }

    fn create(
        &self,
        product_id: Id,
        key: StockKey,
        stock: Quantity,
    ) -> BoxFuture<'_, Result<Creation, RepositoryError>> {
        Box::pin(async move {
            let stamp = self.shared.local.new_read_stamp();
            let creation = self.inner.create(product_id, key, stock).await?;
            match creation {
                Creation::Created(record) => self.cache_committed(record, stamp),
                Creation::Existing(record) => self.note_existence_seen_by_caller(&record),
            }
            Ok(creation)
        })
    }

    fn get(&self, key: StockKey) -> BoxFuture<'_, Result<StockRecord, RepositoryError>> {
        Box::pin(async move { Ok(self.read(key).await?.record) })
    }

    fn read(&self, key: StockKey) -> BoxFuture<'_, Result<Read, RepositoryError>> {
        Box::pin(async move {
            let found = self.read_from_nearest_level(key).await?;
            self.shared.reads[found.level as usize].increment(1);
            Ok(found)
        })
    }
}
