//! Statements that write rows of `product_stocks`.

use std::collections::BTreeMap;

use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::record::{RowWrite, StockRow};
use crate::store::db::row::Row;
use crate::store::db::statement::{Sql, Statement, Value};
use crate::store::{StoreError, Transaction};

const INSERT_RECORDS: Sql = Sql {
    mysql: "INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock)
        SELECT product_id, variant_id, warehouse_id, units, units FROM JSON_TABLE(?, '$[*]' COLUMNS (
            product_id BIGINT PATH '$[0]', variant_id BIGINT PATH '$[1]', warehouse_id BIGINT PATH '$[2]',
            units BIGINT PATH '$[3]')) AS listed",
    sqlite: "INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock)
        SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 3 FROM json_each(?)",
};

/// Updates a row if it still has the version and fencing token that were read. For a single row,
/// this is much faster than [`UPDATE_RECORDS_IF_UNCHANGED`].
const UPDATE_RECORD_IF_UNCHANGED: Sql = Sql {
    mysql: "UPDATE product_stocks SET stock = ?, available_stock = ?, locked_stock = ?, reserved_stock = ?,
            version = ?, fence = ?, held_locked = ?, held_reserved = ?, resident_epoch = ?, resident_sequence = ?,
            updated_at = UTC_TIMESTAMP(6)
        WHERE id = ? AND version = ? AND fence = ?",
    sqlite: "UPDATE product_stocks SET stock = ?, available_stock = ?, locked_stock = ?, reserved_stock = ?,
            version = ?, fence = ?, held_locked = ?, held_reserved = ?, resident_epoch = ?, resident_sequence = ?,
            updated_at = strftime('%Y-%m-%d %H:%M:%f', 'now')
        WHERE id = ? AND version = ? AND fence = ?",
};

/// Updates several rows if they still have the versions and fencing tokens that were read.
const UPDATE_RECORDS_IF_UNCHANGED: Sql = Sql {
    mysql: "UPDATE JSON_TABLE(?, '$[*]' COLUMNS (stock BIGINT PATH '$[0]', available BIGINT PATH '$[1]',
            locked BIGINT PATH '$[2]', reserved BIGINT PATH '$[3]', version BIGINT PATH '$[4]',
            fence BIGINT PATH '$[5]', held_locked BIGINT PATH '$[6]', held_reserved BIGINT PATH '$[7]',
            epoch BIGINT PATH '$[8]', sequence BIGINT PATH '$[9]', id BIGINT PATH '$[10]',
            was_version BIGINT PATH '$[11]', was_fence BIGINT PATH '$[12]')) AS n
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (PRIMARY) ON s.id = n.id
        SET s.stock = n.stock, s.available_stock = n.available, s.locked_stock = n.locked,
            s.reserved_stock = n.reserved, s.version = n.version, s.fence = n.fence,
            s.held_locked = n.held_locked, s.held_reserved = n.held_reserved,
            s.resident_epoch = n.epoch, s.resident_sequence = n.sequence, s.updated_at = UTC_TIMESTAMP(6)
        WHERE s.version = n.was_version AND s.fence = n.was_fence",
    sqlite: "UPDATE product_stocks SET stock = n.v ->> 0, available_stock = n.v ->> 1, locked_stock = n.v ->> 2,
            reserved_stock = n.v ->> 3, version = n.v ->> 4, fence = n.v ->> 5, held_locked = n.v ->> 6,
            held_reserved = n.v ->> 7, resident_epoch = n.v ->> 8, resident_sequence = n.v ->> 9,
            updated_at = strftime('%Y-%m-%d %H:%M:%f', 'now')
        FROM (SELECT value AS v FROM json_each(?)) AS n
        WHERE id = n.v ->> 10 AND version = n.v ->> 11 AND fence = n.v ->> 12",
};

/// Records the version up to which each record's log has been pruned, and the levels at that
/// version. Skips a record that another process has pruned further.
const UPDATE_BASELINES: Sql = Sql {
    mysql: "UPDATE JSON_TABLE(?, '$[*]' COLUMNS (id BIGINT PATH '$[0]', version BIGINT PATH '$[1]',
            available BIGINT PATH '$[2]', locked BIGINT PATH '$[3]', reserved BIGINT PATH '$[4]')) AS n
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (PRIMARY) ON s.id = n.id
        SET s.pruned_version = n.version, s.baseline_version = n.version, s.baseline_available = n.available,
            s.baseline_locked = n.locked, s.baseline_reserved = n.reserved
        WHERE s.pruned_version <= n.version",
    sqlite: "UPDATE product_stocks SET pruned_version = n.v ->> 1, baseline_version = n.v ->> 1,
            baseline_available = n.v ->> 2, baseline_locked = n.v ->> 3, baseline_reserved = n.v ->> 4
        FROM (SELECT value AS v FROM json_each(?)) AS n
        WHERE id = n.v ->> 0 AND pruned_version <= n.v ->> 1",
};

/// A record's version and levels after a log entry. The record keeps those of its newest pruned
/// entry, so that `stock check` can still tell whether it was edited.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::store) struct Baseline {
    stock_id: u64,
    version: u64,
    available: u64,
    locked: u64,
    reserved: u64,
}

impl Baseline {
    pub(in crate::store) fn from_log_entry(row: &Row) -> Result<Self, StoreError> {
        Ok(Self {
            stock_id: row.unsigned("stock_id")?,
            version: row.unsigned("version")?,
            available: row.unsigned("after_available")?,
            locked: row.unsigned("after_locked")?,
            reserved: row.unsigned("after_reserved")?,
        })
    }
}

/// A record to insert. All its units are available.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NewRecordRow {
    pub(crate) key: StockKey,
    pub(crate) product_id: Id,
    pub(crate) stock: Quantity,
}

impl Transaction {
    /// Writes rows if they still have the version and the fence that were read. Fails with
    /// [`StoreError::Conflict`] if any of them has changed. Others may already have been written in
    /// that case, so the transaction must be rolled back.
    pub async fn write(&mut self, writes: &[RowWrite]) -> Result<(), StoreError> {
        self.execute_all(update_statement(writes)).await
    }
}

/// A statement that inserts these records, if there are any.
pub(in crate::store) fn insert_statement(rows: &[NewRecordRow]) -> Option<Statement<'static>> {
    let values = rows.iter().map(|row| {
        [
            row.product_id.get(),
            row.key.variant_id.get(),
            row.key.warehouse_id.get(),
            row.stock.get(),
        ]
    });
    (!rows.is_empty()).then(|| Statement::new(&INSERT_RECORDS, []).bind_rows_as_json(values))
}

/// A statement that makes these updates, if there are any.
pub(in crate::store) fn update_statement(writes: &[RowWrite]) -> Option<Statement<'static>> {
    let statement = match writes {
        [] => return None,
        [write] => Statement::new(&UPDATE_RECORD_IF_UNCHANGED, update_values(write)),
        writes => Statement::new(&UPDATE_RECORDS_IF_UNCHANGED, [])
            .bind_rows_as_json(writes.iter().map(update_values)),
    };
    Some(statement.expect_rows_written(writes.len()))
}

/// Builds the statement that records how far logs were pruned. The records are sorted by key, which
/// is the order in which all writers lock them.
pub(in crate::store) fn baselines_statement(
    baselines: BTreeMap<StockKey, Baseline>,
) -> Statement<'static> {
    let rows = baselines.into_values().map(|row| {
        [
            row.stock_id,
            row.version,
            row.available,
            row.locked,
            row.reserved,
        ]
    });
    Statement::new(&UPDATE_BASELINES, []).bind_rows_as_json(rows)
}

/// The parameters for updating a row: its new values, followed by its id, and the version and
/// fencing token that were read.
fn update_values(write: &RowWrite) -> [Value<'static>; 13] {
    let StockRow {
        record,
        fence,
        held,
        resident_epoch,
        ..
    } = write.row;
    [
        record.levels.stock().into(),
        record.levels.available().into(),
        record.levels.locked().into(),
        record.levels.reserved().into(),
        record.version.into(),
        fence.into(),
        held.locked.into(),
        held.reserved.into(),
        resident_epoch.into(),
        // Set the unused column `resident_sequence` together with the epoch, because a constraint
        // requires both or neither.
        resident_epoch.map(|_| 0).into(),
        record.id.into(),
        write.version.into(),
        write.fence.into(),
    ]
}
