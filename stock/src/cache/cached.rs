//! A repository with the cache in front of it.

use std::convert::Infallible;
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
use crate::domain::request::Request;
use crate::domain::unit_of_work::{Answer, Rejection};
use crate::engine::{Failure, Job, Verdict};
use crate::finish_on_drop::FinishOnDrop;
use crate::repository::error::RepositoryError;
use crate::repository::{BoxFuture, Level, Read, StockRepository, public_view};
use crate::store::{Creation, MAX_PAGE, Store};

/// A record that took longer to read is not written to Redis, because newer versions may have expired there since.
const FRESH: Duration = Duration::from_secs(5);

/// After this time, a transaction with an unknown outcome has ended.
const INVALIDATE: Duration = Duration::from_secs(30);

/// A repository with a cache: reads of single records are answered by the nearest level that has them.
///
/// Not for the resident repository, whose records are in Redis anyway.
#[derive(Debug, Clone)]
pub struct Cached {
    inner: Arc<dyn StockRepository>,
    shared: Arc<Shared>,
    _task: Option<Arc<AbortOnDropHandle<RedisResult<Infallible>>>>,
}

/// Where warmed-up records came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Warmed {
    /// Records that Redis had.
    pub redis: usize,
    /// Records that came from the database.
    pub database: usize,
    /// Keys without a record, and resident records.
    pub missing: usize,
}

impl Cached {
    /// Puts a cache in front of a repository. A task connects to Redis, for as long as a clone of this value lives.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    #[must_use]
    pub fn new(inner: Arc<dyn StockRepository>, settings: &Settings) -> Self {
        let shared = Arc::new(Shared::new(settings));
        let task = settings.redis.clone().map(|address| {
            let task = redis_task::run(shared.clone(), address, settings.clone());
            Arc::new(AbortOnDropHandle::new(tokio::spawn(task)))
        });
        Self {
            inner,
            shared,
            _task: task,
        }
    }

    /// Returns the same cache in front of another repository on the same database.
    #[must_use]
    pub fn over(&self, inner: Arc<dyn StockRepository>) -> Self {
        Self {
            inner,
            ..self.clone()
        }
    }

    /// Waits until Redis has everything that was committed so far. False if that takes longer than `within`.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe.
    pub async fn flush(&self, within: Duration) -> bool {
        timeout(within, self.shared.pending.emptied()).await.is_ok()
    }

    /// Waits until Redis answers and messages from other instances arrive. False if that takes longer than `within`.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe.
    pub async fn connected(&self, within: Duration) -> bool {
        self.shared.has_redis && timeout(within, self.shared.connected()).await.is_ok()
    }

    /// Clears the caches of all instances, because the database may have lost changes.
    pub(crate) fn clear(&self) {
        self.shared.clear_everywhere();
    }

    /// How often the cache was cleared.
    pub(crate) fn clearings(&self) -> u64 {
        self.shared.local.clearings()
    }

    /// Loads records into both levels.
    ///
    /// # Errors
    ///
    /// [`RepositoryError::Store`]. Without an answer of Redis all records come from the database.
    pub async fn warm(&self, keys: &[StockKey]) -> Result<Warmed, RepositoryError> {
        let mut warmed = Warmed::default();
        for keys in keys.chunks(MAX_PAGE as usize) {
            let stamp = self.shared.local.stamp();
            let found = self.ask_redis(keys).await;
            found
                .iter()
                .flatten()
                .for_each(|record| self.shared.local.put(*record, stamp));
            let missing = keys
                .iter()
                .zip(&found)
                .filter_map(|(key, record)| record.is_none().then_some(*key));
            let missing: Vec<_> = missing.collect();
            warmed.redis += keys.len() - missing.len();
            if missing.is_empty() {
                continue;
            }
            let rows = self.inner.store().read_many(&missing).await?;
            let records: Vec<_> = rows
                .iter()
                .filter(|row| row.resident_epoch.is_none())
                .map(|row| row.record)
                .collect();
            records.iter().for_each(|record| self.keep(*record, stamp));
            warmed.database += records.len();
            warmed.missing += missing.len() - records.len();
        }
        Ok(warmed)
    }

    /// Reads these records from Redis. Leaves out those of which this instance knows a newer version.
    async fn ask_redis(&self, keys: &[StockKey]) -> Vec<Option<StockRecord>> {
        let Some((generation, mut found)) = self.shared.redis.read(keys).await else {
            return vec![None; keys.len()];
        };
        self.shared.adopt(generation);
        for record in &mut found {
            *record = record.filter(|record| !self.shared.is_outdated(record));
        }
        found
    }

    /// Keeps a record on both levels.
    fn keep(&self, record: StockRecord, stamp: ReadStamp) {
        self.shared.local.put(record, stamp);
        self.shared.send(record.key, Some(record));
    }

    async fn read_nearest(&self, key: StockKey) -> Result<Read, RepositoryError> {
        if let Some(record) = self.shared.local.get(key) {
            return Ok(Read {
                record,
                level: Level::Local,
            });
        }
        // In a box, so that a hit does not copy the state of a query.
        Box::pin(self.read_beyond_process(key)).await
    }

    async fn read_beyond_process(&self, key: StockKey) -> Result<Read, RepositoryError> {
        let min_version = self.shared.local.min_version(key);
        match self.shared.single_flight.join(key, self.fetch(key)).await {
            // A read that began before this caller came may bring an older version.
            Ok(found) if found.record.version < min_version => self.fetch_from_database(key).await,
            found => found,
        }
    }

    async fn fetch(&self, key: StockKey) -> Result<Read, RepositoryError> {
        let stamp = self.shared.local.stamp();
        if let [Some(record)] = self.ask_redis(&[key]).await[..] {
            self.shared.local.put(record, stamp);
            return Ok(Read {
                record,
                level: Level::Redis,
            });
        }
        self.fetch_from_database(key).await
    }

    async fn fetch_from_database(&self, key: StockKey) -> Result<Read, RepositoryError> {
        let stamp = self.shared.local.stamp();
        let asked = Instant::now();
        let record = self.inner.get(key).await?;
        self.shared.local.put(record, stamp);
        if asked.elapsed() < FRESH {
            self.shared.send(key, Some(record));
        }
        Ok(Read {
            record,
            level: Level::Database,
        })
    }

    /// Runs a job, and caches what its verdict shows.
    async fn run_and_keep(self, job: Job) -> Verdict {
        let stamp = self.shared.local.stamp();
        let keys = job.keys.clone();
        let verdict = self.inner.run(job).await;
        self.learn(&verdict, keys, stamp).await;
        verdict
    }

    async fn run_together_and_keep(self, jobs: Vec<Job>) -> Vec<Verdict> {
        let stamp = self.shared.local.stamp();
        let keys: Vec<_> = jobs.iter().map(|job| job.keys.clone()).collect();
        let verdicts = self.inner.run_together(jobs).await;
        for (verdict, keys) in verdicts.iter().zip(keys) {
            self.learn(verdict, keys, stamp).await;
        }
        verdicts
    }

    /// Caches the records of a verdict. Drops the records of a job whose outcome is unknown.
    async fn learn(&self, verdict: &Verdict, keys: Vec<StockKey>, stamp: ReadStamp) {
        match verdict {
            // The records of a retry may be old.
            Ok(answer) if answer.replayed => {
                for record in &answer.records {
                    self.note_version(record.key, record.version);
                }
            }
            Ok(answer) => {
                for record in &answer.records {
                    self.committed(*record, stamp);
                }
            }
            Err(Failure::Refused {
                rejection: Rejection::NotFound { .. } | Rejection::Conflict { .. },
                ..
            }) => {}
            // The repository of another program does not say which records it has seen.
            Err(Failure::Refused { records, .. }) if records.is_empty() && !keys.is_empty() => {
                Box::pin(self.catch_up(keys)).await;
            }
            Err(Failure::Refused { records, .. }) => self.keep_news(records, stamp),
            Err(Failure::Error(RepositoryError::OutcomeUnknown { .. })) => self.invalidate(keys),
            Err(_) => {}
        }
    }

    /// Notes that a caller was shown this version of a record. Later reads return no older one.
    pub(crate) fn note_version(&self, key: StockKey, version: u64) {
        self.shared.local.raise(key, version);
    }

    /// Notes that a caller was told that this record exists. Later reads join none that may have missed it.
    pub(crate) fn exists(&self, record: &StockRecord) {
        // No version is older than 0, so a large import need not push other records out of the cache.
        if record.version > 0 {
            self.note_version(record.key, record.version);
        }
        self.shared.single_flight.cut(record.key);
    }

    /// Keeps those of these records that the cache lacks. So the buyers of a sold-out article cause no writes to Redis.
    fn keep_news(&self, records: &[StockRecord], stamp: ReadStamp) {
        for record in records {
            if self.shared.local.get(record.key) != Some(*record) {
                self.committed(*record, stamp);
            }
        }
    }

    /// Reads records of which the database has newer versions than this cache may know. The other
    /// instances learn of them, too.
    async fn catch_up(&self, keys: Vec<StockKey>) {
        let stamp = self.shared.local.stamp();
        match timeout(FRESH, self.inner.store().read_many(&keys)).await {
            Ok(Ok(rows)) => {
                let rows = rows.iter().filter(|row| row.resident_epoch.is_none());
                let records: Vec<_> = rows.map(|row| row.record).collect();
                self.keep_news(&records, stamp);
            }
            _ => self.invalidate(keys),
        }
    }

    fn committed(&self, record: StockRecord, stamp: ReadStamp) {
        self.keep(record, stamp);
        self.shared.single_flight.cut(record.key);
    }

    /// Drops records whose last change has an unknown outcome: now, and again when its transaction has ended.
    fn invalidate(&self, keys: Vec<StockKey>) {
        let shared = self.shared.clone();
        let drop_them = move || {
            for &key in &keys {
                shared.local.forget(key);
                shared.single_flight.cut(key);
                shared.send(key, None);
            }
        };
        drop_them();
        tokio::spawn(async move {
            tokio::time::sleep(INVALIDATE).await;
            drop_them();
        });
    }
}

impl StockRepository for Cached {
    fn store(&self) -> &Arc<Store> {
        self.inner.store()
    }

    /// Continues if the future is dropped, so that the cache learns of the change.
    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(public_view(self.run(Job::new(request))))
    }

    fn run(&self, job: Job) -> BoxFuture<'_, Verdict> {
        Box::pin(FinishOnDrop::new(self.clone().run_and_keep(job)))
    }

    fn run_together(&self, jobs: Vec<Job>) -> BoxFuture<'_, Vec<Verdict>> {
        Box::pin(FinishOnDrop::new(self.clone().run_together_and_keep(jobs)))
    }

    fn create(
        &self,
        product_id: Id,
        key: StockKey,
        stock: Quantity,
    ) -> BoxFuture<'_, Result<Creation, RepositoryError>> {
        Box::pin(async move {
            let stamp = self.shared.local.stamp();
            let creation = self.inner.create(product_id, key, stock).await?;
            match creation {
                Creation::Created(record) => self.committed(record, stamp),
                Creation::Existing(record) => self.exists(&record),
            }
            Ok(creation)
        })
    }

    fn get(&self, key: StockKey) -> BoxFuture<'_, Result<StockRecord, RepositoryError>> {
        Box::pin(async move { Ok(self.read(key).await?.record) })
    }

    fn read(&self, key: StockKey) -> BoxFuture<'_, Result<Read, RepositoryError>> {
        Box::pin(async move {
            let found = self.read_nearest(key).await?;
            self.shared.reads[found.level as usize].increment(1);
            Ok(found)
        })
    }
}
