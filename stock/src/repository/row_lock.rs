//! The repository that leaves everything to the database: one request, one transaction, row locks.
//!
//! It takes no lease and has no fencing token. A row keeps its largest token, so holders of old
//! leases are still rejected.

use std::sync::Arc;

use super::{BoxFuture, RepositoryError, StockRepository, into_public_result};
use crate::domain::request::Request;
use crate::domain::unit_of_work::Answer;
use crate::engine::{Engine, Job, JobResult, TransactionMode};
use crate::store::Store;

/// Runs each request in its own transaction, which locks the rows with `SELECT … FOR UPDATE`,
/// applies the request, logs it and commits. On SQLite the file's write lock takes the place of the
/// row's.
#[derive(Debug, Clone)]
pub struct RowLock {
    engine: Engine,
}

impl RowLock {
    /// Creates a repository that keeps its records in this store.
    #[must_use]
    pub fn new(store: Arc<Store>) -> Self {
        let engine = Engine::new(store, TransactionMode::OnePerJob);
        Self { engine }
    }
}

impl StockRepository for RowLock {
    fn store(&self) -> &Arc<Store> {
        self.engine.store()
    }

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(into_public_result(self.engine.run(Job::new(request))))
    }

    fn run(&self, job: Job) -> BoxFuture<'_, JobResult> {
        Box::pin(self.engine.run(job))
    }

    fn run_together(&self, jobs: Vec<Job>) -> BoxFuture<'_, Vec<JobResult>> {
        Box::pin(self.engine.run_background_batch(jobs))
    }
}
