//! Reads the log by record and by number.

use std::collections::HashMap;
use std::ops::Range;

use super::{parse_entry, parse_entry_without_notes};
use crate::domain::log::{LogSummary, LoggedEntry};
#[cfg(feature = "service")]
use crate::domain::operation::Quantity;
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

/// The log is read in pages of this size, so that no single query takes long.
const ENTRIES_PER_QUERY: u64 = 5_000;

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

/// The requests whose ids lie between two texts, in the order of their ids.
#[cfg(feature = "service")]
const SELECT_REQUESTS_BETWEEN: Sql = Sql {
    mysql: "SELECT request_id, variant_id, warehouse_id, quantity
        FROM product_stock_logs FORCE INDEX (product_stock_logs_request)
        WHERE request_id > ? AND request_id < ? ORDER BY request_id LIMIT ?",
    sqlite: "SELECT request_id, variant_id, warehouse_id, quantity FROM product_stock_logs
        WHERE request_id > ? AND request_id < ? ORDER BY request_id LIMIT ?",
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

    /// Returns the record and quantity of each request whose id starts with this prefix, and goes
    /// on with a letter or digit. Each of these requests must have one line.
    #[cfg(feature = "service")]
    pub(crate) async fn quantities_of_requests(
        &self,
        prefix: &str,
    ) -> Result<Vec<(StockKey, Quantity)>, StoreError> {
        let read = |row: &Row| {
            let quantity = Quantity::new(row.unsigned("quantity")?);
            let quantity = quantity.map_err(|error| damaged_column_error("quantity", &error))?;
            Ok((row.string("request_id")?, (row.key()?, quantity)))
        };
        let (mut found, mut after, end) = (Vec::new(), prefix.to_owned(), format!("{prefix}~"));
        loop {
            let values = [
                after.as_str().into(),
                end.as_str().into(),
                ENTRIES_PER_QUERY.into(),
            ];
            let page = self
                .query_rows(Statement::new(&SELECT_REQUESTS_BETWEEN, values), read)
                .await?;
            found.extend(page.iter().map(|(_, line)| *line));
            match page.last() {
                Some((id, _)) if page.len() as u64 == ENTRIES_PER_QUERY => after = id.clone(),
                _ => return Ok(found),
            }
        }
    }
}

impl Transaction {
    /// The sums of a record's log.
    pub async fn log_summary(&mut self, stock_id: u64) -> Result<LogSummary, StoreError> {
        let mut summary = LogSummary::default();
        loop {
            let values = [stock_id, summary.next_version, ENTRIES_PER_QUERY].map(Into::into);
            let page = self
                .query_rows(
                    Statement::new(&SELECT_ENTRIES_OLDEST_FIRST, values),
                    parse_entry_without_notes,
                )
                .await?;
            page.iter().for_each(|entry| summary.add(entry));
            if (page.len() as u64) < ENTRIES_PER_QUERY {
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
