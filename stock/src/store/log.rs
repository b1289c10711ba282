//! The table `product_stock_logs`: an entry for each change.

/// The columns that a writer fills, in the order of [`entry_values`].
macro_rules! log_columns {
    () => {
        "stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, reason, reference, asked,
            lost_lines "
    };
}

pub(super) mod lists;

use std::time::Duration;

use super::db::row::{Row, damaged_column_error};
use super::db::statement::{Hex, Sql, Statement, Value, unhex};
use super::{Store, StoreError, Transaction};
use crate::domain::hold::ExpiredLine;
use crate::domain::log::LogEntry;
use crate::domain::note::{Note, Reason, Reference};
use crate::domain::operation::{Quantity, StockKey};
use crate::domain::request::{ExpiresIn, OrderId, RequestId};

/// Even with the longest notes, this many entries take two megabytes, which every server accepts.
const MAX_ENTRIES_PER_INSERT: usize = 1_000;

/// NOTE: on MySQL and MariaDB the rows must follow `VALUES`. An `INSERT … SELECT` skips ids, which
/// the change feed would treat as gaps. The feed also finds running statements by the pattern
/// `%INSERT%product_stock_logs%`.
const INSERT_ENTRIES: Sql = Sql {
    mysql: concat!("INSERT INTO product_stock_logs (", log_columns!(), ") VALUES ?"),
    sqlite: concat!("INSERT INTO product_stock_logs (", log_columns!(), ")
        SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6, value ->> 7,
            value ->> 8, value ->> 9, value ->> 10, value ->> 11, value ->> 12, value ->> 13, value ->> 14,
            value ->> 15, value ->> 16, value ->> 17, value ->> 18, value ->> 19, value ->> 20, value ->> 21,
            value ->> 22
        FROM json_each(?)"),
};

const SELECT_ENTRIES_OF_REQUEST: Sql = Sql::portable(concat!(
    "SELECT ",
    log_columns!(),
    "FROM product_stock_logs WHERE request_id = ?"
));

/// The result is unsorted, because this query locks no rows, and MariaDB would need a temporary
/// file to sort it.
const SELECT_ENTRIES_OF_REQUESTS: Sql = Sql {
    mysql: concat!(
        "SELECT ",
        log_columns!(),
        "FROM JSON_TABLE(?, '$[*]' COLUMNS (i VARCHAR(128) CHARACTER SET ascii PATH '$[0]')) AS k
        STRAIGHT_JOIN product_stock_logs FORCE INDEX (product_stock_logs_request) ON request_id = ",
        unhex!(ascii, "k.i")
    ),
    sqlite: concat!(
        "SELECT ",
        log_columns!(),
        "FROM (SELECT value ->> 0 AS i FROM json_each(?)) AS k
        CROSS JOIN product_stock_logs ON request_id = ",
        unhex!(sqlite, "i")
    ),
};

/// The age of a request's first entry in microseconds, by the database's clock.
const SELECT_REQUEST_AGE: Sql = Sql {
    mysql: "SELECT GREATEST(0, TIMESTAMPDIFF(MICROSECOND, created_at, UTC_TIMESTAMP(6))) AS age
        FROM product_stock_logs WHERE request_id = ? AND position = 0",
    sqlite: "SELECT MAX(0, CAST((julianday('now') - julianday(created_at)) * 86400000000 AS INTEGER)) AS age
        FROM product_stock_logs WHERE request_id = ? AND position = 0",
};

const DELETE_ENTRIES: Sql = Sql {
    mysql: "DELETE product_stock_logs
        FROM (SELECT i FROM JSON_TABLE(?, '$[*]' COLUMNS (i BIGINT PATH '$[0]')) AS listed
            ORDER BY i LIMIT 1000000) AS k
        STRAIGHT_JOIN product_stock_logs FORCE INDEX (PRIMARY) ON product_stock_logs.id = k.i",
    sqlite: "DELETE FROM product_stock_logs WHERE id IN (SELECT value ->> 0 FROM json_each(?))",
};

impl Store {
    /// Returns the log entries of these requests, grouped by request and in order within each.
    /// Locks nothing, so a request that is being applied may appear a moment later.
    pub async fn find_requests(&self, ids: &[RequestId]) -> Result<Vec<LogEntry>, StoreError> {
        Ok(sorted_by_request(
            self.query_rows(select_by_requests(ids), parse_entry)
                .await?,
        ))
    }

    /// How long ago a request was logged. `None` if it was not.
    pub(crate) async fn age_of_request(
        &self,
        id: &RequestId,
    ) -> Result<Option<Duration>, StoreError> {
        let statement = Statement::new(&SELECT_REQUEST_AGE, [id.as_str().into()]);
        let micros = self
            .query_rows(statement, |row| row.unsigned("age"))
            .await?
            .pop();
        Ok(micros.map(Duration::from_micros))
    }
}

impl Transaction {
    /// Returns the log entries of these requests, grouped by request and in order within each. If
    /// their rows were locked beforehand, no other transaction can apply any of the requests.
    pub async fn find_requests(&mut self, ids: &[RequestId]) -> Result<Vec<LogEntry>, StoreError> {
        Ok(sorted_by_request(
            self.query_rows(select_by_requests(ids), parse_entry)
                .await?,
        ))
    }

    /// Returns the statements that add these entries. The caller runs them in this transaction.
    pub(super) fn log_insert_statements<'a>(
        &mut self,
        entries: &'a [LogEntry],
    ) -> Vec<Statement<'a>> {
        if !entries.is_empty() {
            self.session.note_log_entry();
        }
        let statements = entries.chunks(MAX_ENTRIES_PER_INSERT).map(|entries| {
            let rows = Value::Tuples(entries.iter().map(entry_values).collect());
            Statement::new(&INSERT_ENTRIES, [rows]).expect_rows_written(entries.len())
        });
        statements.collect()
    }
}

/// A statement that removes the entries with these ids.
pub(super) fn delete_statement(numbers: &[u64]) -> Statement<'static> {
    Statement::new(&DELETE_ENTRIES, []).bind_rows_as_json(numbers.iter().map(|number| [number]))
}

/// A statement that finds the entries of requests.
pub(super) fn select_by_requests(ids: &[RequestId]) -> Statement<'_> {
    match ids {
        [id] => Statement::new(&SELECT_ENTRIES_OF_REQUEST, [id.as_str().into()]),
        ids => Statement::new(&SELECT_ENTRIES_OF_REQUESTS, [])
            .bind_rows_as_json(ids.iter().map(|id| [Hex(id.as_str())])),
    }
}

/// Sorts entries by request, and those of a request in the order of its changes.
pub(super) fn sorted_by_request(mut entries: Vec<LogEntry>) -> Vec<LogEntry> {
    entries.sort_unstable_by_key(|entry| (entry.request_id.clone(), entry.position));
    entries
}

pub(super) fn parse_entry(row: &Row) -> Result<LogEntry, StoreError> {
    let note = Note {
        reason: row.optional_string("reason")?.map(Reason::new_unchecked),
        reference: row
            .optional_string("reference")?
            .map(Reference::new_unchecked),
        asked: row.optional_string("asked")?,
    };
    let lost_lines = row.optional_string("lost_lines")?.map(|json| {
        let lines = parse_lost_lines(&json);
        lines.ok_or_else(|| damaged_column_error("lost_lines", &json))
    });
    Ok(LogEntry {
        note,
        lost_lines: lost_lines.transpose()?.unwrap_or_default(),
        ..parse_entry_without_notes(row)?
    })
}

/// Reads what [`lost_lines_value`] has written.
fn parse_lost_lines(json: &str) -> Option<Vec<ExpiredLine>> {
    let lines: Vec<(u64, u64, Option<u64>)> = serde_json::from_str(json).ok()?;
    let lines = lines.into_iter().map(|(variant, warehouse, quantity)| {
        let key = StockKey::new(variant, warehouse).ok()?;
        Some(ExpiredLine { key, quantity })
    });
    lines.collect()
}

/// Encodes each line's variant, warehouse and quantity as JSON. Returns NULL if there are no lines.
fn lost_lines_value(lines: &[ExpiredLine]) -> Value<'static> {
    let numbers = |ExpiredLine { key, quantity }: &ExpiredLine| {
        (key.variant_id.get(), key.warehouse_id.get(), *quantity)
    };
    let json = || serde_json::json!(Vec::from_iter(lines.iter().map(numbers))).to_string();
    Value::Text((!lines.is_empty()).then(|| json().into()))
}

fn parse_entry_without_notes(row: &Row) -> Result<LogEntry, StoreError> {
    let expires_in = row.optional_unsigned("expires_in")?;
    let expires_in = expires_in.map(ExpiresIn::seconds).transpose();
    let action = row.string("action")?;
    Ok(LogEntry {
        stock_id: row.unsigned("stock_id")?,
        key: row.key()?,
        request_id: RequestId::new_unchecked(row.string("request_id")?),
        position: u32::try_from(row.unsigned("position")?)
            .map_err(|error| damaged_column_error("position", &error))?,
        order_id: row.optional_string("order_id")?.map(OrderId::new_unchecked),
        expires_in: expires_in.map_err(|error| damaged_column_error("expires_in", &error))?,
        action: action
            .parse()
            .map_err(|_| damaged_column_error("action", &action))?,
        quantity: Quantity::new(row.unsigned("quantity")?)
            .map_err(|error| damaged_column_error("quantity", &error))?,
        before: row.levels([
            "before_stock",
            "before_available",
            "before_locked",
            "before_reserved",
        ])?,
        after: row.levels([
            "after_stock",
            "after_available",
            "after_locked",
            "after_reserved",
        ])?,
        fence: row.optional_unsigned("fence")?,
        version: row.unsigned("version")?,
        note: Note::default(),
        lost_lines: Vec::new(),
    })
}

fn entry_values(entry: &LogEntry) -> Vec<Value<'_>> {
    vec![
        entry.stock_id.into(),
        entry.key.variant_id.get().into(),
        entry.key.warehouse_id.get().into(),
        entry.request_id.as_str().into(),
        u64::from(entry.position).into(),
        entry.order_id.as_ref().map(OrderId::as_str).into(),
        entry.expires_in.map(ExpiresIn::get).into(),
        entry.action.name().into(),
        entry.quantity.get().into(),
        entry.before.stock().into(),
        entry.before.available().into(),
        entry.before.locked().into(),
        entry.before.reserved().into(),
        entry.after.stock().into(),
        entry.after.available().into(),
        entry.after.locked().into(),
        entry.after.reserved().into(),
        entry.fence.into(),
        entry.version.into(),
        entry.note.reason.as_ref().map(Reason::as_str).into(),
        entry.note.reference.as_ref().map(Reference::as_str).into(),
        entry.note.asked.as_deref().into(),
        lost_lines_value(&entry.lost_lines),
    ]
}
