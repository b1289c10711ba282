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
}

impl StockRepository for RowLock {
    fn store(&self) -> &Arc<Store> {
        &self.store
    }

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(async {
            request.check()?;
            let mut request = BatchRequest::new(request);
            let batch = Batch {
                store: &self.store,
                meters: &self.meters,
                repeats: &self.repeats,
                lock_wait: LockWait::Long,
                leases: Default::default(),
            };
            batch.run(vec![&mut request]).await;
            match request.outcome {
                Some(Outcome::Finished(answer)) => answer,
                // Only batches that hold leases, or wait for a short time only, have other outcomes.
                _ => Err(Cause::RowsLocked.into()),
            }
        })
    }
}
