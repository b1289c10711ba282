//! Moves variants to other products, with their records in all warehouses.
//!
//! Caches detect a change by its version, and every version needs a log entry. So a move is logged
//! as a removal of zero units, which every release can read.

mod limits;

use std::collections::HashMap;

use super::conflict::ConflictCause;
use super::db::statement::{Sql, Statement};
use super::records::writes;
use super::{Store, StoreError, Transaction};
use crate::domain::log::LogEntry;
use crate::domain::note::Reason;
use crate::domain::operation::{Id, Operation, Quantity, StockKey};
use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::domain::request::{Change, RequestId};
use crate::domain::unit_of_work::Rejection;

const UPDATE_PRODUCT_IDS: Sql = Sql {
    mysql: "UPDATE JSON_TABLE(?, '$[*]' COLUMNS (id BIGINT PATH '$[0]', product BIGINT PATH '$[1]')) AS n
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (PRIMARY) ON s.id = n.id SET s.product_id = n.product",
    sqlite: "UPDATE product_stocks SET product_id = n.product
        FROM (SELECT value ->> 0 AS id, value ->> 1 AS product FROM json_each(?)) AS n WHERE product_stocks.id = n.id",
};

impl Store {
    /// Atomically moves each of these records to the product that `products` gives for its variant.
    /// Safe to retry. A resident record is rejected, because Redis would keep its old product.
    pub(crate) async fn regroup_into_products(
        &self,
        keys: &[StockKey],
        products: &HashMap<Id, Id>,
        reason: &Reason,
    ) -> Result<Result<(), Rejection>, StoreError> {
        let mut transaction = self.begin().await?;
        let mut rows = transaction.lock_rows(keys).await?;
        rows.retain(|row| row.record.product_id != products[&row.record.key.variant_id]);
        if let Some(row) = rows.iter().find(|row| row.resident_epoch.is_some()) {
            transaction.rollback().await;
            let key = row.record.key;
            return Ok(Err(Rejection::Resident { key }));
        }
        if let Err(error) = transaction
            .regroup_into_products(&rows, products, reason)
            .await
        {
            transaction.rollback().await;
            // Moving records to another product can insert rows for the purchase limits of
            // customers. A duplicate key means that a simultaneous order has inserted such a row
            // first. Report a conflict, so that the caller retries.
            if error.is_unique_violation() {
                return Err(ConflictCause::RowChanged.into());
            }
            return Err(error);
        }
        transaction.commit().await.map(Ok)
    }
}

impl Transaction {
    async fn regroup_into_products(
        &mut self,
        rows: &[StockRow],
        products: &HashMap<Id, Id>,
        reason: &Reason,
    ) -> Result<(), StoreError> {
        self.copy_limits_to_new_products(rows, products).await?;
        let mut moves = Vec::new();
        let mut versions = Vec::new();
        let mut entries = Vec::new();
        for row in rows {
            let mut after = *row;
            after.record.version += 1;
            moves.push([row.record.id, products[&row.record.key.variant_id].get()]);
            versions.push(RowWrite::new(row, after));
            entries.push(regroup_entry(&after.record, reason));
        }
        let mut statements = vec![Statement::new(&UPDATE_PRODUCT_IDS, []).bind_rows_as_json(moves)];
        statements.extend(writes::update_statement(&versions));
        statements.extend(self.log_insert_statements(&entries));
        self.execute_all(statements).await
    }
}

/// NOTE: this must not be a plain reset, which would say that the stock was counted.
fn regroup_entry(record: &StockRecord, reason: &Reason) -> LogEntry {
    let units = |units| Quantity::new(units).expect("no level is larger than a quantity");
    let removal = Change::remove(record.key, units(0)).reason(reason.clone());
    LogEntry {
        stock_id: record.id,
        key: record.key,
        request_id: RequestId::generate(),
        position: 0,
        order_id: None,
        expires_in: None,
        action: Operation::Reset,
        quantity: units(record.levels.stock()),
        before: record.levels,
        after: record.levels,
        fence: None,
        version: record.version,
        note: removal.note_with_fingerprint(None),
        lost_lines: Vec::new(),
    }
}
