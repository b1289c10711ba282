//! A row that a database has returned. Each column is a signed 64-bit integer or a string.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::Value;
use sqlx::Row as _;
use sqlx::mysql::MySqlRow;
use sqlx::sqlite::SqliteRow;

use super::sqlite::packed::PackedRow;
use crate::domain::levels::StockLevels;
use crate::domain::operation::{Id, StockKey};
use crate::store::StoreError;

/// A row that was read.
pub(in crate::store) enum Row {
    MySql(MySqlRow),
    Sqlite(SqliteRow),
    Packed(PackedRow),
}

impl Row {
    pub(in crate::store) fn optional_signed(
        &self,
        column: &str,
    ) -> Result<Option<i64>, sqlx::Error> {
        match self {
            Self::MySql(row) => row.try_get(column),
            Self::Sqlite(row) => row.try_get(column),
            Self::Packed(row) => row.get(column, Value::as_i64),
        }
    }

    pub(in crate::store) fn optional_string(
        &self,
        column: &str,
    ) -> Result<Option<String>, sqlx::Error> {
        match self {
            Self::MySql(row) => row.try_get(column),
            Self::Sqlite(row) => row.try_get(column),
            Self::Packed(row) => row.get(column, |cell| cell.as_str().map(str::to_owned)),
        }
    }

    /// Reads a non-negative integer, or `None` for NULL.
    pub(in crate::store) fn optional_unsigned(
        &self,
        column: &str,
    ) -> Result<Option<u64>, StoreError> {
        let number = self.optional_signed(column)?;
        number
            .map(|number| u64::try_from(number).map_err(|_| damaged_column_error(column, &number)))
            .transpose()
    }

    pub(in crate::store) fn unsigned(&self, column: &str) -> Result<u64, StoreError> {
        self.optional_unsigned(column)?
            .ok_or_else(|| damaged_column_error(column, &"NULL"))
    }

    pub(in crate::store) fn string(&self, column: &str) -> Result<String, StoreError> {
        self.optional_string(column)?
            .ok_or_else(|| damaged_column_error(column, &"NULL"))
    }

    /// Reads a time that is given in microseconds since the Unix epoch.
    pub(in crate::store) fn time_from_unix_micros(
        &self,
        column: &str,
    ) -> Result<Option<SystemTime>, StoreError> {
        Ok(self
            .optional_unsigned(column)?
            .map(|micros| UNIX_EPOCH + Duration::from_micros(micros)))
    }

    /// Reads the `id` column.
    pub(in crate::store) fn row_id(&self) -> Result<u64, StoreError> {
        self.unsigned("id")
    }

    /// The record that the row belongs to.
    pub(in crate::store) fn key(&self) -> Result<StockKey, StoreError> {
        Ok(StockKey {
            variant_id: self.id("variant_id")?,
            warehouse_id: self.id("warehouse_id")?,
        })
    }

    pub(in crate::store) fn id(&self, column: &str) -> Result<Id, StoreError> {
        Id::new(self.unsigned(column)?).map_err(|error| damaged_column_error(column, &error))
    }

    /// Reads levels from four columns, in this order: stock, available, locked and reserved.
    pub(in crate::store) fn levels(&self, columns: [&str; 4]) -> Result<StockLevels, StoreError> {
        let [stock, available, locked, reserved] = columns.map(|column| self.unsigned(column));
        let (stock, available, locked, reserved) = (stock?, available?, locked?, reserved?);
        let sum = || {
            format!(
                "{stock} is not {available} available + {locked} locked + {reserved} reserved, or too large"
            )
        };
        StockLevels::from_figures(stock, available, locked, reserved)
            .ok_or_else(|| damaged_column_error(columns[0], &sum()))
    }
}

/// Builds the error for a value that no version of this program would write.
pub(in crate::store) fn damaged_column_error(
    column: &str,
    found: &dyn std::fmt::Display,
) -> StoreError {
    StoreError::Damaged {
        reason: format!("{column}: {found}"),
    }
}
