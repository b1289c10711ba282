//! The table `product_stocks`: a row for each record.
//!
//! SQLite locks the whole file for a writer, so its statements lock no rows.

/// The columns of a whole row of `product_stocks AS s`, or with `public`, those of its record.
macro_rules! record_columns {
    (public) => {
        "s.id, product_id, s.variant_id, s.warehouse_id, stock, available_stock, locked_stock, reserved_stock, version "
    };
    () => {
        concat!(record_columns!(public), ", fence, held_locked, held_reserved, pruned_version, resident_epoch ")
    };
}

/// Makes the statements that read records by their keys.
macro_rules! select_by_keys {
    ($lock:literal) => {
        select_by_keys!("SELECT ", $lock)
    };
    ($select:expr, $lock:literal) => {
        SqlForOneOrSeveralKeys {
            one: Sql {
                mysql: concat!($select, record_columns!(), "FROM product_stocks AS s WHERE variant_id = ? AND warehouse_id = ? ", $lock),
                sqlite: concat!("SELECT ", record_columns!(), "FROM product_stocks AS s WHERE variant_id = ? AND warehouse_id = ?"),
            },
            several: Sql {
                mysql: concat!($select, record_columns!(),
                    "FROM (SELECT v, w FROM JSON_TABLE(?, '$[*]' COLUMNS (v BIGINT PATH '$[0]', w BIGINT PATH '$[1]')) AS listed
                        ORDER BY v, w LIMIT 1000000) AS k
                    STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key)
                        ON s.variant_id = k.v AND s.warehouse_id = k.w ", $lock),
                sqlite: concat!("SELECT ", record_columns!(),
                    "FROM (SELECT value ->> 0 AS v, value ->> 1 AS w FROM json_each(?)) AS k
                    CROSS JOIN product_stocks AS s ON variant_id = v AND warehouse_id = w ORDER BY variant_id, warehouse_id"),
            },
        }
    };
}

#[cfg(feature = "service")]
pub(crate) mod import;
mod lists;
pub(super) mod writes;

pub(crate) use self::lists::{RecordSearch, SkuPrefixSearch};
use super::db::row::Row;
use super::db::statement::{Sql, Statement, sorted_distinct};
use super::{MAX_PAGE, PageSize, Store, StoreError, Transaction};
use crate::domain::hold::Held;
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::{StockRecord, StockRow};
use crate::timing::select_within;

const SELECT_RECORDS: SqlForOneOrSeveralKeys = select_by_keys!("");
const LOCK_RECORDS: SqlForOneOrSeveralKeys = select_by_keys!("FOR UPDATE");
const LOCK_RECORDS_SKIP_LOCKED: SqlForOneOrSeveralKeys = select_by_keys!("FOR UPDATE SKIP LOCKED");
const LOCK_RECORDS_SHORT_WAIT: SqlForOneOrSeveralKeys =
    select_by_keys!(select_within!(short), "FOR UPDATE");
const LOCK_RECORDS_MEDIUM_WAIT: SqlForOneOrSeveralKeys =
    select_by_keys!(select_within!(medium), "FOR UPDATE");

/// How long a transaction waits for rows that other transactions have locked. `timing.rs` has the
/// times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowLockWait {
    /// As long as the database allows, which is some seconds.
    Long,
    /// Longer than `Short`, for rows that were busy at the first attempt.
    Medium,
    /// The usual wait of a shared transaction.
    Short,
    /// Not at all: locked rows are left out.
    None,
}

/// Two forms of a query: one for a single key, and one that visits several keys in sorted order.
struct SqlForOneOrSeveralKeys {
    one: Sql,
    several: Sql,
}

impl SqlForOneOrSeveralKeys {
    fn for_keys(&'static self, keys: &[StockKey]) -> Statement<'static> {
        let numbers = |key: &StockKey| [key.variant_id.get(), key.warehouse_id.get()];
        match keys {
            [key] => Statement::new(&self.one, numbers(key).map(Into::into)),
            keys => Statement::new(&self.several, []).bind_rows_as_json(keys.iter().map(numbers)),
        }
    }
}

impl Store {
    /// How long background work waits for a locked row. With a single connection, all clients wait
    /// too.
    pub(crate) fn background_lock_wait(&self) -> RowLockWait {
        if self.has_several_write_connections() {
            RowLockWait::Medium
        } else {
            RowLockWait::Short
        }
    }

    /// The row of a record, or `None` if there is none. Locks nothing.
    pub async fn read(&self, key: StockKey) -> Result<Option<StockRow>, StoreError> {
        Ok(self.read_many(&[key]).await?.pop())
    }

    /// The rows of those records that exist, sorted by key. Locks nothing.
    pub async fn read_many(&self, keys: &[StockKey]) -> Result<Vec<StockRow>, StoreError> {
        self.query_rows(SELECT_RECORDS.for_keys(keys), parse_stock_row)
            .await
    }

    /// Returns the rows of those records that exist, in the order of `keys`. Concurrent callers
    /// share one query.
    pub(crate) async fn read_with_shared_query(
        &self,
        keys: &[StockKey],
    ) -> Result<Vec<StockRow>, StoreError> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let read = |keys: Vec<_>| async move {
            let rows = self.read_many(&sorted_distinct(keys.into_iter())).await?;
            Ok(rows.into_iter().map(|row| (row.record.key, row)).collect())
        };
        let found = self.shared.rows.run(keys, read).await?;
        Ok(keys
            .iter()
            .filter_map(|key| found.get(key).copied())
            .collect())
    }

    /// Whether a record exists. Concurrent callers share one query.
    pub(crate) async fn has_record(&self, key: StockKey) -> Result<bool, StoreError> {
        let read = |keys: Vec<_>| async move {
            let found = self
                .query_rows(SELECT_RECORDS.for_keys(&keys), Row::key)
                .await?;
            Ok(found.into_iter().collect())
        };
        Ok(self.shared.records.run(&[key], read).await?.contains(&key))
    }

    /// Returns warehouses in which a variant has a record. Concurrent callers share a single page
    /// of records, so the list can be incomplete.
    pub(crate) async fn some_warehouses_of(&self, variant_id: Id) -> Result<Vec<Id>, StoreError> {
        let read = |variant_ids: Vec<Id>| async move {
            let variant_ids = sorted_distinct(variant_ids.into_iter());
            let page = self.list_records_of_variants(
                &variant_ids,
                None,
                None,
                PageSize::clamped(MAX_PAGE),
            );
            Ok(page
                .await?
                .items
                .iter()
                .map(|record| record.item.key)
                .collect())
        };
        let keys = self
            .shared
            .records_of_variants
            .run(&[variant_id], read)
            .await?;
        let own = keys.iter().filter(|key| key.variant_id == variant_id);
        Ok(own.map(|key| key.warehouse_id).collect())
    }
}

impl Transaction {
    /// Locks the rows of those records that exist, until the transaction ends. Waits for other
    /// writers, and fails with [`StoreError::Conflict`] if one of them takes too long.
    pub async fn lock_rows(&mut self, keys: &[StockKey]) -> Result<Vec<StockRow>, StoreError> {
        self.lock_rows_with_wait(keys, RowLockWait::Long).await
    }

    /// Like [`lock_rows`](Self::lock_rows), with this wait.
    pub async fn lock_rows_with_wait(
        &mut self,
        keys: &[StockKey],
        wait: RowLockWait,
    ) -> Result<Vec<StockRow>, StoreError> {
        self.query_rows(lock_statement(keys, wait), parse_stock_row)
            .await
    }

    /// Like [`lock_rows_with_wait`](Self::lock_rows_with_wait), but returns `None` if rows are
    /// still locked after a short or medium wait. The transaction continues, and may have
    /// locked some of the rows.
    pub(crate) async fn try_lock_rows_within(
        &mut self,
        keys: &[StockKey],
        wait: RowLockWait,
    ) -> Result<Option<Vec<StockRow>>, StoreError> {
        match self.lock_rows_with_wait(keys, wait).await {
            Err(error) if error.is_statement_timeout() => Ok(None),
            found => found.map(Some),
        }
    }

    /// The rows of those records that exist, as they were last committed. Locks nothing and does
    /// not wait.
    pub async fn read_rows(&mut self, keys: &[StockKey]) -> Result<Vec<StockRow>, StoreError> {
        self.query_rows(SELECT_RECORDS.for_keys(keys), parse_stock_row)
            .await
    }
}

/// A statement that locks the rows of these records, and returns them.
pub(super) fn lock_statement(keys: &[StockKey], wait: RowLockWait) -> Statement<'static> {
    let statements: &'static SqlForOneOrSeveralKeys = match wait {
        RowLockWait::Long => &LOCK_RECORDS,
        RowLockWait::Medium => &LOCK_RECORDS_MEDIUM_WAIT,
        RowLockWait::Short => &LOCK_RECORDS_SHORT_WAIT,
        RowLockWait::None => &LOCK_RECORDS_SKIP_LOCKED,
    };
    statements.for_keys(keys)
}

fn parse_record(row: &Row) -> Result<StockRecord, StoreError> {
    Ok(StockRecord {
        id: row.row_id()?,
        product_id: row.id("product_id")?,
        key: row.key()?,
        levels: row.levels(["stock", "available_stock", "locked_stock", "reserved_stock"])?,
        version: row.unsigned("version")?,
    })
}

pub(super) fn parse_stock_row(row: &Row) -> Result<StockRow, StoreError> {
    Ok(StockRow {
        record: parse_record(row)?,
        fence: row.unsigned("fence")?,
        held: Held {
            locked: row.unsigned("held_locked")?,
            reserved: row.unsigned("held_reserved")?,
        },
        pruned_version: row.unsigned("pruned_version")?,
        resident_epoch: row.optional_unsigned("resident_epoch")?,
    })
}
