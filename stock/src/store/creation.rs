//! Creates records with their SKUs and their first log entries, all or nothing.

use super::conflict::ConflictCause;
use super::records::writes::{self, NewRecordRow};
use super::skus;
use super::{Creation, Store, StoreError, Transaction};
use crate::domain::levels::StockLevels;
use crate::domain::log::LogEntry;
use crate::domain::note::Note;
use crate::domain::operation::{Id, Operation, Quantity, StockKey};
use crate::domain::record::{RowWrite, StockRecord};
use crate::domain::request::RequestId;
use crate::domain::sku::SkuBinding;

impl Store {
    /// Creates a record with all its units available. An existing record is left unchanged.
    pub async fn create(
        &self,
        product_id: Id,
        key: StockKey,
        stock: Quantity,
    ) -> Result<Creation, StoreError> {
        if let Some(row) = self.read(key).await? {
            return Ok(Creation::Existing(row.record));
        }
        let row = NewRecordRow {
            key,
            product_id,
            stock,
        };
        match self.insert_new_records(&[], &[row]).await {
            Ok(mut records) => Ok(Creation::Created(
                records.pop().ok_or(ConflictCause::RowMissing)?,
            )),
            // Return the existing record after a conflict, because another writer may have created
            // it first.
            Err(error @ StoreError::Conflict(_)) => {
                let row = self.read(key).await?.ok_or(error)?;
                Ok(Creation::Existing(row.record))
            }
            Err(error) => Err(error),
        }
    }

    /// Inserts bindings, records and their first log entries. Returns the records, sorted by key.
    /// Fails with [`StoreError::Conflict`] if a SKU, a variant or a record already exists.
    ///
    /// Both lists must be sorted, so that concurrent creators take their locks in the same order.
    pub(crate) async fn insert_new_records(
        &self,
        bindings: &[SkuBinding],
        rows: &[NewRecordRow],
    ) -> Result<Vec<StockRecord>, StoreError> {
        if bindings.is_empty() && rows.is_empty() {
            return Ok(Vec::new());
        }
        let mut transaction = self.begin().await?;
        let records = match transaction.insert_new_records(bindings, rows).await {
            Ok(records) => records,
            Err(error) => {
                transaction.rollback().await;
                if error.is_unique_violation() {
                    return Err(ConflictCause::CreatedMeanwhile.into());
                }
                return Err(error);
            }
        };
        match (transaction.commit().await, records.first()) {
            (Err(StoreError::Unknown(lost)), Some(first)) => {
                match self.was_creation_committed(first).await {
                    Ok(true) => Ok(records),
                    Ok(false) => Err(*lost),
                    Err(_) => Err(StoreError::Unknown(lost)),
                }
            }
            (committed, _) => committed.map(|()| records),
        }
    }

    /// Whether the transaction that has inserted this record was committed. Waits until it has
    /// ended.
    async fn was_creation_committed(&self, record: &StockRecord) -> Result<bool, StoreError> {
        let mut transaction = self.begin().await?;
        let row = transaction.lock_rows(&[record.key]).await?.pop();
        if let Some(row) = row {
            // The response to the insert's COMMIT was lost, and the row exists. That commit may be
            // visible but not yet on disk. So rewrite the row unchanged: commits reach the disk in
            // order, so this commit makes the earlier one durable too.
            transaction.write(&[RowWrite::new(&row, row)]).await?;
        }
        transaction.commit().await?;
        Ok(row.is_some_and(|row| row.record.id == record.id))
    }
}

impl Transaction {
    async fn insert_new_records(
        &mut self,
        bindings: &[SkuBinding],
        rows: &[NewRecordRow],
    ) -> Result<Vec<StockRecord>, StoreError> {
        let mut statements = Vec::from_iter(skus::insert_statement(bindings));
        statements.extend(writes::insert_statement(rows));
        self.execute_all(statements).await?;
        let skus: Vec<_> = bindings.iter().map(|binding| &binding.sku).collect();
        self.reject_former_skus(&skus).await?;
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let keys: Vec<_> = rows.iter().map(|row| row.key).collect();
        let inserted = self.read_rows(&keys).await?;
        if inserted.len() != rows.len() {
            return Err(ConflictCause::RowMissing.into());
        }
        let records: Vec<_> = inserted.into_iter().map(|row| row.record).collect();
        let entries: Vec<_> = records.iter().map(creation_entry).collect();
        let statements = self.log_insert_statements(&entries);
        self.execute_all(statements).await?;
        Ok(records)
    }
}

/// The creation of a record is logged as a reset from zero.
fn creation_entry(record: &StockRecord) -> LogEntry {
    LogEntry {
        stock_id: record.id,
        key: record.key,
        request_id: RequestId::generate(),
        position: 0,
        order_id: None,
        expires_in: None,
        action: Operation::Reset,
        quantity: Quantity::new(record.levels.stock()).expect("no level is larger than a quantity"),
        before: StockLevels::default(),
        after: record.levels,
        fence: None,
        version: record.version,
        note: Note::default(),
        lost_lines: Vec::new(),
    }
}
