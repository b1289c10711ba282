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
use crate::domain::hold::Refusal;
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::request::{Change, Request};
use crate::domain::unit_of_work::{Answer, Rejection};
use crate::finish_on_drop::FinishOnDrop;
use crate::repository::error::RepositoryError;
use crate::repository::{BoxFuture, Level, Read, StockRepository};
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

    /// A number that rises when the cache is cleared.
    pub(crate) fn era(&self) -> u64 {
        self.shared.local.era()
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

    async fn look(&self, key: StockKey) -> Result<Read, RepositoryError> {
        if let Some(record) = self.shared.local.get(key) {
            return Ok(Read {
                record,
                level: Level::Local,
            });
        }
        // In a box, so that a hit does not copy the state of a query.
        Box::pin(self.look_further(key)).await
    }

    async fn look_further(&self, key: StockKey) -> Result<Read, RepositoryError> {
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
        let (stamp, asked) = (self.shared.local.stamp(), Instant::now());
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

    /// Carries out a request, and caches what its outcome shows.
    async fn apply_and_keep(self, request: Request) -> Result<Answer, RepositoryError> {
        let stamp = self.shared.local.stamp();
        let changes = request.changes.clone();
        let keys = request.keys();
        let outcome = self.inner.apply(request).await;
        match &outcome {
            Err(RepositoryError::Rejected(rejection)) if !self.explains(rejection, &changes) => {
                Box::pin(self.catch_up(keys)).await;
            }
            outcome => self.learn(outcome, keys, stamp),
        }
        outcome
    }

    async fn apply_each_and_keep(
        self,
        requests: Vec<Request>,
    ) -> Vec<Result<Answer, RepositoryError>> {
        let stamp = self.shared.local.stamp();
        let keys: Vec<_> = requests.iter().map(Request::keys).collect();
        let outcomes = self.inner.apply_each(requests).await;
        for (outcome, keys) in outcomes.iter().zip(keys) {
            self.learn(outcome, keys, stamp);
        }
        outcomes
    }

    /// Caches the records of an answer. Drops the records of a request whose outcome is unknown.
    fn learn(
        &self,
        outcome: &Result<Answer, RepositoryError>,
        keys: Vec<StockKey>,
        stamp: ReadStamp,
    ) {
        match outcome {
            // The records of a repeated answer may be old.
            Ok(answer) if answer.replayed => {
                for record in &answer.records {
                    self.saw(record.key, record.version);
                }
            }
            Ok(answer) => {
                for record in &answer.records {
                    self.committed(*record, stamp);
                }
            }
            Err(RepositoryError::OutcomeUnknown { .. }) => self.invalidate(keys),
            Err(_) => {}
        }
    }

    /// Notes that a caller was shown this version of a record. Later reads return no older one.
    pub(crate) fn saw(&self, key: StockKey, version: u64) {
        self.shared.local.raise(key, version);
    }

    /// Notes that a caller was told that this record exists. Later reads join none that may have missed it.
    pub(crate) fn exists(&self, record: &StockRecord) {
        // No version is older than 0, so a large import need not push other records out of the cache.
        if record.version > 0 {
            self.saw(record.key, record.version);
        }
        self.shared.single_flight.cut(record.key);
    }

    /// Whether a refusal says nothing new about its records. So the buyers of a sold-out article
    /// cause no reads.
    fn explains(&self, rejection: &Rejection, changes: &[Change]) -> bool {
        let Rejection::Refused { key, reason } = rejection else {
            return matches!(
                rejection,
                Rejection::NotFound { .. } | Rejection::Conflict { .. }
            );
        };
        changes
            .iter()
            .any(|change| self.refuses_alike(change, *key, reason))
    }

    /// Whether the cached levels give this change the refusal that it got for the record `key`.
    fn refuses_alike(&self, change: &Change, key: StockKey, reason: &Refusal) -> bool {
        let levels = |key| Some(self.shared.local.newest(key)?.levels);
        match reason {
            Refusal::Levels(error) if change.key == key => levels(key).is_some_and(|levels| {
                levels.apply(change.operation, change.quantity).as_ref() == Err(error)
            }),
            Refusal::Kept { available, .. } => {
                levels(key).is_some_and(|levels| levels.available() == *available)
            }
            Refusal::NoWarehouse { quantity, most } if change.quantity.get() == *quantity => {
                // The refusal names the first warehouse that has the record.
                let keys = change.candidates().skip_while(|other| *other != key);
                let spare = |key| Some(levels(key)?.available().saturating_sub(change.kept()));
                let spare: Option<Vec<_>> = keys.map(spare).collect();
                spare.is_some_and(|spare| spare.iter().max() == Some(most))
            }
            _ => false,
        }
    }

    /// Reads records of which the database has newer versions than this cache may know. The other
    /// instances learn of them, too.
    async fn catch_up(&self, keys: Vec<StockKey>) {
        let stamp = self.shared.local.stamp();
        match timeout(FRESH, self.inner.store().read_many(&keys)).await {
            Ok(Ok(rows)) => {
                for row in rows.iter().filter(|row| row.resident_epoch.is_none()) {
                    self.committed(row.record, stamp);
                }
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
        Box::pin(FinishOnDrop::new(self.clone().apply_and_keep(request)))
    }

    fn apply_each(
        &self,
        requests: Vec<Request>,
    ) -> BoxFuture<'_, Vec<Result<Answer, RepositoryError>>> {
        Box::pin(FinishOnDrop::new(
            self.clone().apply_each_and_keep(requests),
        ))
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
            let found = self.look(key).await?;
            self.shared.reads[found.level as usize].increment(1);
            Ok(found)
        })
    }
}
