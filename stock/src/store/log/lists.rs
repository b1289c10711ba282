//! Reads the log by record and by number.

use std::collections::HashMap;
use std::ops::Range;

use super::{parse_entry, parse_entry_without_notes};
use crate::domain::log::{LogSummary, LoggedEntry};
#[cfg(feature = "service")]
use crate::domain::operation::Operation;
use crate::domain::operation::{MAX_INTEGER, StockKey};
use crate::store::db::row::{Row, damaged_column_error};
use crate::store::db::statement::{Sql, Statement, micros};
use crate::store::{Page, PageSize, Store, StoreError, Transaction};

/// Builds a query for entries with their ids and timestamps, given the SQL that follows the column
/// list.
macro_rules! select_logged_entries {
    ($mysql:literal, $sqlite:literal) => {
        Sql {
            mysql: concat!(
                "SELECT id, ",
                micros!(mysql, "created_at"),
                " AS created_at, ",
                log_columns!(),
                $mysql
            ),
            sqlite: concat!(
                "SELECT id, ",
                micros!(sqlite, "created_at"),
                " AS created_at, ",
                log_columns!(),
                $sqlite
            ),
        }
    };
}

/// The log is summed in pages of this size, so that no single query takes long.
const ENTRIES_PER_SUMMARY_QUERY: u64 = 5_000;

/// Selects a record's entries, starting at a given version.
const SELECT_ENTRIES_OLDEST_FIRST: Sql = Sql::portable(concat!(
    "SELECT ",
    log_columns!(),
    "FROM product_stock_logs WHERE stock_id = ? AND version >= ? ORDER BY version LIMIT ?"
));

/// The entries of a record below a version.
const SELECT_ENTRIES_NEWEST_FIRST: Sql = select_logged_entries!(
    "FROM product_stock_logs FORCE INDEX (product_stock_logs_version)
        WHERE stock_id = ? AND version < ? ORDER BY version DESC LIMIT ?",
    "FROM product_stock_logs WHERE stock_id = ? AND version < ? ORDER BY version DESC LIMIT ?"
);

const SELECT_ENTRIES_IN_ID_RANGE: Sql = select_logged_entries!(
    "FROM product_stock_logs WHERE id >= ? AND id < ? ORDER BY id LIMIT ?",
    "FROM product_stock_logs WHERE id >= ? AND id < ? ORDER BY id LIMIT ?"
);

/// The log entry of version 0 is the creation of a record.
const SELECT_INITIAL_STOCKS: Sql = Sql {
    mysql: "SELECT stock_id, after_stock
        FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted BIGINT PATH '$[0]')) AS listed
        STRAIGHT_JOIN product_stock_logs FORCE INDEX (product_stock_logs_version)
            ON stock_id = wanted AND version = 0",
    sqlite: "SELECT stock_id, after_stock
        FROM json_each(?) CROSS JOIN product_stock_logs ON stock_id = value ->> 0 AND version = 0",
};

/// Finds the newest `deduct` or `reset` of each record. A `remove` is also logged as a reset, but
/// is excluded because it has a note.
#[cfg(feature = "service")]
const SELECT_LAST_COUNT_OR_SHIPMENT: Sql = Sql {
    mysql: "SELECT wanted AS stock_id, (
            SELECT action FROM product_stock_logs FORCE INDEX (product_stock_logs_version)
            WHERE stock_id = wanted AND (action = 'deduct' OR action = 'reset' AND asked IS NULL)
            ORDER BY stock_id DESC, version DESC LIMIT 1) AS action
        FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted BIGINT PATH '$[0]')) AS listed",
    sqlite: "SELECT value ->> 0 AS stock_id, (
            SELECT action FROM product_stock_logs
            WHERE stock_id = value ->> 0 AND (action = 'deduct' OR action = 'reset' AND asked IS NULL)
            ORDER BY version DESC LIMIT 1) AS action
        FROM json_each(?)",
};

impl Store {
    /// A page of a record's log, newest first. The cursor is the version of the last entry. Empty
    /// if there is no such record.
    pub async fn logs(
        &self,
        key: StockKey,
        before: Option<u64>,
        size: PageSize,
    ) -> Result<Page<LoggedEntry>, StoreError> {
        let Some(row) = self.read(key).await? else {
            return Ok(Page {
                items: Vec::new(),
                next: None,
            });
        };
        let values = [row.record.id, before.unwrap_or(MAX_INTEGER)];
        let statement = Statement::new(&SELECT_ENTRIES_NEWEST_FIRST, values.map(Into::into));
        self.query_page(statement, size, parse_logged_entry, |logged| {
            logged.entry.version
        })
        .await
    }

    /// Returns the stock that each of these records was created with, keyed by record id. Omits
    /// records whose log was pruned.
    pub(crate) async fn initial_stocks(
        &self,
        ids: &[u64],
    ) -> Result<HashMap<u64, u64>, StoreError> {
        if ids.is_empty() {
            return Ok(HashMap::new());
        }
        let statement =
            Statement::new(&SELECT_INITIAL_STOCKS, []).bind_rows_as_json(ids.iter().map(|id| [id]));
        let read = |row: &Row| Ok((row.unsigned("stock_id")?, row.unsigned("after_stock")?));
        Ok(self
            .query_rows(statement, read)
            .await?
            .into_iter()
            .collect())
    }

    /// Returns, by record id, which happened last to each record: a reset or a shipment. A creation
    /// counts as a reset. Omits records whose log has neither.
    #[cfg(feature = "service")]
    pub(crate) async fn last_counts_or_shipments(
        &self,
        ids: &[u64],
    ) -> Result<HashMap<u64, Operation>, StoreError> {
        if ids.is_empty() {
            return Ok(HashMap::new());
        }
        let ids = ids.iter().map(|id| [id]);
        let statement = Statement::new(&SELECT_LAST_COUNT_OR_SHIPMENT, []).bind_rows_as_json(ids);
        let read = |row: &Row| {
            let stock_id = row.unsigned("stock_id")?;
            let action = row
                .optional_string("action")?
                .and_then(|action| action.parse().ok());
            Ok(action.map(|action| (stock_id, action)))
        };
        let found = self.query_rows(statement, read).await?;
        Ok(found.into_iter().flatten().collect())
    }
}

impl Transaction {
    /// The sums of a record's log.
    pub async fn log_summary(&mut self, stock_id: u64) -> Result<LogSummary, StoreError> {
        let mut summary = LogSummary::default();
        loop {
            let values =
                [stock_id, summary.next_version, ENTRIES_PER_SUMMARY_QUERY].map(Into::into);
            let page = self
                .query_rows(
                    Statement::new(&SELECT_ENTRIES_OLDEST_FIRST, values),
                    parse_entry_without_notes,
                )
                .await?;
            page.iter().for_each(|entry| summary.add(entry));
            if (page.len() as u64) < ENTRIES_PER_SUMMARY_QUERY {
                return Ok(summary);
            }
        }
    }
}

/// Builds a query for the first `limit` entries whose ids are in this range.
pub(in crate::store) fn select_in_id_range(
    numbers: &Range<u64>,
    limit: usize,
) -> Statement<'static> {
    let values = [numbers.start, numbers.end, limit as u64];
    Statement::new(&SELECT_ENTRIES_IN_ID_RANGE, values.map(Into::into))
}

/// Parses an entry together with its id and timestamp.
pub(in crate::store) fn parse_logged_entry(row: &Row) -> Result<LoggedEntry, StoreError> {
    let created_at = row.time_from_unix_micros("created_at")?;
    Ok(LoggedEntry {
        id: row.row_id()?,
        created_at: created_at.ok_or_else(|| damaged_column_error("created_at", &"NULL"))?,
        entry: parse_entry(row)?,
    })
}
