//! A repository without locks, to show how it oversells.

use std::sync::Arc;
use std::time::Duration;

use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::domain::request::{Change, Request};
use crate::domain::unit_of_work::{Answer, Rejection};
use crate::repository::error::RepositoryError;
use crate::repository::{BoxFuture, StockRepository};
use crate::store::Store;

/// How long a simulated shop works between reading the stock and writing it.
const WORK: Duration = Duration::from_millis(20);

/// Reads the levels, decides, and overwrites them. It locks and compares nothing in between, so one of two simultaneous
/// changes is lost.
#[derive(Debug, Clone)]
pub(super) struct Unguarded {
    store: Arc<Store>,
}

impl Unguarded {
    pub(super) fn new(store: Arc<Store>) -> Self {
        Self { store }
    }

    async fn overwrite(&self, change: &Change) -> Result<StockRecord, RepositoryError> {
        let key = change.key;
        let before = self.get(change.key).await?.levels;
        let levels = before
            .apply(change.operation, change.quantity)
            .map_err(|error| Rejection::refused(key, error))?;
        tokio::time::sleep(WORK).await;
        let mut transaction = self.store.begin().await?;
        let row = transaction
            .lock_rows(&[key])
            .await?
            .pop()
            .ok_or(Rejection::NotFound { key })?;
        let record = StockRecord {
            levels,
            version: row.record.version + 1,
            ..row.record
        };
        transaction
            .write(&[RowWrite::new(&row, StockRow { record, ..row })])
            .await?;
        transaction.commit().await?;
        Ok(record)
    }
}

impl StockRepository for Unguarded {
    fn store(&self) -> &Arc<Store> {
        &self.store
    }

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(async move {
            request.check()?;
            let mut records = Vec::new();
            for change in &request.changes {
                records.push(self.overwrite(change).await?);
            }
            Ok(Answer {
                request_id: request.request_id.clone(),
                records,
                replayed: false,
            })
        })
    }
}
