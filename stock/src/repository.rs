//! The trait for creating, reading and changing stock records.
//!
//! [`Engine`] and [`Resident`] differ in how they order concurrent changes of a record. They can
//! share one database, because they write the same way: they change rows in memory
//! ([`UnitOfWork`](crate::domain::unit_of_work::UnitOfWork)), and write them together with the log
//! entries in one transaction, if the versions are still the same.

pub(crate) mod resident;
mod whole_order;

use std::fmt;
use std::sync::Arc;

use futures_util::{StreamExt as _, stream};

use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::record::StockRecord;
#[cfg(feature = "internals")]
use crate::domain::request::Change;
use crate::domain::request::Request;
use crate::domain::unit_of_work::{Answer, Rejection};
use crate::store::{Creation, Store};

pub use futures_util::future::BoxFuture;

pub use self::resident::Resident;
pub(crate) use self::whole_order::run_order;
use crate::engine::JobError;
pub(crate) use crate::engine::error;
pub use crate::engine::error::RepositoryError;
pub use crate::engine::{Engine, Job, JobResult};

/// How many jobs of `run_together` run at the same time, if each needs its own transaction.
const MAX_CONCURRENT_UNBATCHED_JOBS: usize = 16;

/// Creates, reads and changes stock records. Each method fails with a [`RepositoryError`].
pub trait StockRepository: fmt::Debug + Send + Sync {
    /// The database.
    fn store(&self) -> &Arc<Store>;

    /// Applies a request completely or not at all, and returns when it is durable. If the request
    /// is retried with the same id, it changes nothing and gets the same response.
    ///
    /// [`Resident`] acknowledges a `lock` as soon as Redis has accepted it, before the database has
    /// it.
    ///
    /// # Cancel safety
    ///
    /// A dropped future leaves no lock behind. If the commit was in flight, the outcome is unknown.
    /// Retry the request with the same id to learn it.
    fn run(&self, job: Job) -> BoxFuture<'_, JobResult>;

    /// Like [`run`](Self::run), for a caller that needs no details of a rejection.
    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(without_details(self.run(Job::new(request))))
    }

    /// Applies a request for a whole order, like [`apply`](Self::apply). The response to a lock has
    /// a record for each line. With other lines, it has one for each log entry. Without lines, it
    /// has one for each hold that was moved, sorted by key.
    ///
    /// # Cancel safety
    ///
    /// As with [`apply`](Self::apply), the request may still be applied.
    #[cfg(feature = "internals")]
    fn apply_order(&self, order: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(without_details(run_order(self, order)))
    }

    /// Runs background jobs in one transaction where the repository can.
    /// Returns their results in the same order.
    fn run_together(&self, jobs: Vec<Job>) -> BoxFuture<'_, Vec<JobResult>> {
        let results = stream::iter(jobs).map(|job| self.run(job));
        Box::pin(results.buffered(MAX_CONCURRENT_UNBATCHED_JOBS).collect())
    }

    /// Makes one change under a new id. Returns the record after it.
    #[cfg(feature = "internals")]
    fn change(&self, change: Change) -> BoxFuture<'_, Result<StockRecord, RepositoryError>> {
        Box::pin(async move {
            let key = change.key;
            let answer = self.apply(Request::one(change)).await?;
            answer
                .records
                .first()
                .copied()
                .ok_or(Rejection::NotFound { key }.into())
        })
    }

    /// Creates a record with `stock` available units. If it exists already, returns it unchanged.
    fn create(
        &self,
        product_id: Id,
        key: StockKey,
        stock: Quantity,
    ) -> BoxFuture<'_, Result<Creation, RepositoryError>> {
        Box::pin(async move { Ok(self.store().create(product_id, key, stock).await?) })
    }

    /// The record after the last commit.
    fn get(&self, key: StockKey) -> BoxFuture<'_, Result<StockRecord, RepositoryError>> {
        Box::pin(async move {
            Ok(self
                .store()
                .read(key)
                .await?
                .ok_or(Rejection::NotFound { key })?
                .record)
        })
    }

    /// The record after the last commit, and the cache level that had it. Without a cache, the
    /// level is the database.
    fn read(&self, key: StockKey) -> BoxFuture<'_, Result<Read, RepositoryError>> {
        Box::pin(async move {
            Ok(Read {
                record: self.get(key).await?,
                level: Level::Database,
            })
        })
    }

    /// Waits until the [store](Self::store) has all acknowledged changes of these records, or of
    /// all records if none are given. Only the resident repository responds earlier than that.
    fn write_back<'a>(
        &'a self,
        _keys: &'a [StockKey],
    ) -> BoxFuture<'a, Result<(), RepositoryError>> {
        Box::pin(async { Ok(()) })
    }
}

impl StockRepository for Engine {
    fn store(&self) -> &Arc<Store> {
        self.store()
    }

    fn run(&self, job: Job) -> BoxFuture<'_, JobResult> {
        Box::pin(self.run_job(job))
    }

    fn run_together(&self, jobs: Vec<Job>) -> BoxFuture<'_, Vec<JobResult>> {
        Box::pin(self.run_background_batch(jobs))
    }
}

/// Awaits a job, and drops the line and the records that come with a rejection.
async fn without_details(
    result: impl Future<Output = JobResult>,
) -> Result<Answer, RepositoryError> {
    result.await.map_err(JobError::into_repository_error)
}

/// Where a read has found its record: in one of the two caches, or in the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Level {
    /// The cache in the memory of this process.
    Local,
    /// The Redis that all instances share.
    Redis,
    /// The database, or Redis for resident records.
    Database,
}

impl Level {
    /// Every level, the nearest first.
    pub const ALL: [Self; 3] = [Self::Local, Self::Redis, Self::Database];

    /// The name used in headers and metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Redis => "redis",
            Self::Database => "database",
        }
    }
}

/// The result of a read: the record, and whether it came from a cache or from the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Read {
    /// The record.
    pub record: StockRecord,
    /// Where the record was found.
    pub level: Level,
}
