//! Inserts many records and SKUs in one transaction.

use std::collections::HashMap;
use std::ops::Range;

use super::conflict::Cause;
use super::rows::Row;
use super::skus::Binding;
use super::statement::{Sql, Statement};
use super::transaction::first_entry;
use super::{Store, StoreError, Transaction};
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::record::StockRecord;

const INSERT_SKUS: Sql = Sql {
    mysql: "INSERT INTO stock_skus (sku, variant_id)
        SELECT sku, variant_id FROM JSON_TABLE(?, '$[*]' COLUMNS (
            sku VARCHAR(128) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin PATH '$[0]',
            variant_id BIGINT PATH '$[1]')) AS listed",
    sqlite: "INSERT INTO stock_skus (sku, variant_id) SELECT value ->> 0, value ->> 1 FROM json_each(?)",
};

const INSERT_RECORDS: Sql = Sql {
    mysql: "INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock)
        SELECT product_id, variant_id, warehouse_id, units, units FROM JSON_TABLE(?, '$[*]' COLUMNS (
            product_id BIGINT PATH '$[0]', variant_id BIGINT PATH '$[1]', warehouse_id BIGINT PATH '$[2]',
            units BIGINT PATH '$[3]')) AS listed",
    sqlite: "INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock)
        SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 3 FROM json_each(?)",
};

/// Each SKU has a record, so the table of SKUs has no further ids.
const USES_IDS: Sql = Sql::same(
    "SELECT 1 AS used FROM product_stocks WHERE variant_id >= ? AND variant_id < ?
    UNION ALL SELECT 1 FROM product_stocks WHERE product_id >= ? AND product_id < ?
    LIMIT 1",
);

/// The log entry of version 0 is the creation of a record.
const FIRST_STOCKS: Sql = Sql {
    mysql: "SELECT stock_id, after_stock
        FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted BIGINT PATH '$[0]')) AS listed
        STRAIGHT_JOIN product_stock_logs FORCE INDEX (product_stock_logs_version)
            ON stock_id = wanted AND version = 0",
    sqlite: "SELECT stock_id, after_stock
        FROM json_each(?) CROSS JOIN product_stock_logs ON stock_id = value ->> 0 AND version = 0",
};

/// A record to insert. All its units are available.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NewRow {
    pub(crate) key: StockKey,
    pub(crate) product_id: Id,
    pub(crate) stock: Quantity,
}

impl Store {
    /// Inserts bindings, records and their first log entries, all or nothing. Returns the records.
    /// [`StoreError::Conflict`] if a SKU, a variant or a record is there already.
    ///
    /// Both lists must be sorted, so that concurrent creators wait for each other in one order.
    pub(crate) async fn insert(
        &self,
        bindings: &[Binding],
        rows: &[NewRow],
    ) -> Result<Vec<StockRecord>, StoreError> {
        if bindings.is_empty() && rows.is_empty() {
            return Ok(Vec::new());
        }
        let mut transaction = self.begin().await?;
        let inserted = async {
            transaction.insert_bindings(bindings).await?;
            transaction.insert_records(rows).await
        };
        match inserted.await {
            Ok(records) => transaction.commit().await.map(|()| records),
            Err(error) => {
                transaction.rollback().await;
                if error.is_unique_violation() {
                    return Err(Cause::CreatedMeanwhile.into());
                }
                Err(error)
            }
        }
    }

    /// Whether a variant or a product has one of these ids.
    pub(crate) async fn uses_ids(&self, ids: &Range<u64>) -> Result<bool, StoreError> {
        let values = [ids.start, ids.end, ids.start, ids.end].map(Into::into);
        let found = self.find(Statement::new(&USES_IDS, values), |_| Ok(()));
        Ok(!found.await?.is_empty())
    }

    /// The stock with which records were created, by their numbers. Leaves out those whose log was pruned.
    pub(crate) async fn first_stocks(&self, ids: &[u64]) -> Result<HashMap<u64, u64>, StoreError> {
        if ids.is_empty() {
            return Ok(HashMap::new());
        }
        let statement = Statement::new(&FIRST_STOCKS, []).rows(ids.iter().map(|id| [id]));
        let read = |row: &Row| Ok((row.unsigned("stock_id")?, row.unsigned("after_stock")?));
        Ok(self.find(statement, read).await?.into_iter().collect())
    }
}

impl Transaction {
    async fn insert_bindings(&mut self, bindings: &[Binding]) -> Result<(), StoreError> {
        if bindings.is_empty() {
            return Ok(());
        }
        let values = bindings.iter();
        let values = values.map(|binding| (binding.sku.as_str(), binding.variant_id.get()));
        let statement = Statement::new(&INSERT_SKUS, []).rows(values);
        self.session.execute(statement).await.map(drop)
    }

    /// Inserts records and their first log entries. Returns the records, sorted by key.
    async fn insert_records(&mut self, rows: &[NewRow]) -> Result<Vec<StockRecord>, StoreError> {
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let values = rows.iter().map(
            |NewRow {
                 key,
                 product_id,
                 stock,
             }| {
                [
                    product_id.get(),
                    key.variant_id.get(),
                    key.warehouse_id.get(),
                    stock.get(),
                ]
            },
        );
        let statement = Statement::new(&INSERT_RECORDS, []).rows(values);
        self.session.execute(statement).await?;
        let keys: Vec<_> = rows.iter().map(|row| row.key).collect();
        let inserted = self.read_rows(&keys).await?;
        if inserted.len() != rows.len() {
            return Err(Cause::RowMissing.into());
        }
        let records: Vec<_> = inserted.into_iter().map(|row| row.record).collect();
        let entries: Vec<_> = records.iter().map(first_entry).collect();
        self.append(&entries).await?;
        Ok(records)
    }
}
