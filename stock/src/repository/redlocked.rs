//! The repository with group commit: many requests share a transaction, and single changes are made
//! under leases.
//!
//! A change of one record needs the Redlock lease of the record, which keeps the changes of
//! different processes in order. A request over several records, a *basket*, takes no lease. Each
//! transaction locks its rows in the database, so the stock is correct even if leases fail. While
//! the lock nodes have no quorum, changes continue without leases.

use std::sync::Arc;
use std::time::Duration;

use redlock::Redlock;

use super::{BoxFuture, RepositoryError, StockRepository, into_public_result};
use crate::domain::request::Request;
use crate::domain::unit_of_work::Answer;
use crate::engine::{Engine, Job, JobResult, LeaseQueuing, TransactionMode};
use crate::store::Store;

/// A repository that commits many requests together, and makes single changes under leases.
///
/// Clones share everything. A request that has begun continues if its caller is cancelled.
#[derive(Debug, Clone)]
pub struct Redlocked {
    engine: Engine,
}

impl Redlocked {
    /// Creates a repository that keeps its records in this store, and takes leases from this lock
    /// manager.
    ///
    /// # Panics
    ///
    /// Panics if it is called outside a Tokio runtime.
    #[must_use]
    pub fn new(store: Arc<Store>, redlock: Redlock) -> Self {
        Self::with_locks(store, Some((redlock, LeaseQueuing::BehindAll)))
    }

    /// Without a lock manager, requests share transactions and take no leases.
    pub(crate) fn with_locks(store: Arc<Store>, locks: Option<(Redlock, LeaseQueuing)>) -> Self {
        let engine = Engine::new(store, TransactionMode::Shared { locks });
        Self { engine }
    }

    /// How long a request may wait for leases and rows before it begins. After that it is rejected
    /// and never applied. The default is 15 seconds.
    #[must_use]
    pub fn wait(mut self, wait: Duration) -> Self {
        self.engine = self.engine.with_queue_timeout(wait);
        self
    }

    /// Finishes all requests, and releases all leases. Later requests are rejected
    /// ([`RepositoryError::Overloaded`]). The lock manager and the store stay open.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: the repository keeps closing if the future is dropped.
    pub async fn close(&self) {
        self.engine.close().await;
    }
}

impl StockRepository for Redlocked {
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
