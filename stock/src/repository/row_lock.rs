//! The repository that leaves everything to the database: one request, one transaction, row locks.
//!
//! It takes no lease and has no fencing token. A row keeps its largest token, so holders of old leases are still
//! refused.

use std::sync::Arc;

use super::batch::{Batch, BatchRequest, LockWait, Outcome, Repeats};
use super::{BoxFuture, StockRepository};
use crate::domain::request::Request;
use crate::domain::unit_of_work::Answer;
use crate::metrics::Meters;
use crate::repository::error::RepositoryError;
use crate::store::Store;
use crate::store::conflict::Cause;

/// `SELECT … FOR UPDATE`, apply, log, commit. On SQLite the file's write lock takes the place of the row's.
#[derive(Debug, Clone)]
pub struct RowLock {
    store: Arc<Store>,
    meters: Meters,
    repeats: Repeats,
}

impl RowLock {
    /// A repository on this store.
    #[must_use]
    pub fn new(store: Arc<Store>) -> Self {
        Self {
            store,
            meters: Meters::new("row-lock"),
            repeats: Repeats::default(),
        }
    }

    /// Carries out valid requests in one transaction.
    async fn run(&self, requests: &mut [BatchRequest], lock_wait: LockWait) {
        let batch = Batch {
            store: &self.store,
            meters: &self.meters,
            repeats: &self.repeats,
            lock_wait,
            leases: Default::default(),
        };
        batch.run(requests.iter_mut().collect()).await;
    }
}

impl StockRepository for RowLock {
    fn store(&self) -> &Arc<Store> {
        &self.store
    }

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(async {
            request.check()?;
            let mut request = BatchRequest::new(request);
            self.run(std::slice::from_mut(&mut request), LockWait::Long)
                .await;
            answer(request)
        })
    }

    /// Gives up soon if another writer keeps the row locked, because clients need the connection.
    fn apply_each(
        &self,
        requests: Vec<Request>,
    ) -> BoxFuture<'_, Vec<Result<Answer, RepositoryError>>> {
        Box::pin(async {
            if let Err(invalid) = requests.iter().try_for_each(Request::check) {
                return vec![Err(invalid.into()); requests.len()];
            }
            let lock_wait = if self.store.has_several_write_connections() {
                LockWait::Medium
            } else {
                LockWait::Short
            };
            let mut requests: Vec<_> = requests.into_iter().map(BatchRequest::new).collect();
            self.run(&mut requests, lock_wait).await;
            requests.into_iter().map(answer).collect()
        })
    }
}

fn answer(request: BatchRequest) -> Result<Answer, RepositoryError> {
    match request.outcome {
        Some(Outcome::Finished(answer)) => answer,
        // Another writer has kept the row locked.
        _ => Err(Cause::RowsLocked.into()),
    }
}
