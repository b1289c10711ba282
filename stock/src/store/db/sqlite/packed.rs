//! Fetches all rows of a query as one JSON array.
//!
//! The driver runs SQLite on another thread, and hands each row over separately. That wakes a
//! thread for each row, which costs several times as much as the query itself.

use std::collections::HashMap;
use std::sync::LazyLock;

use serde_json::Value;
use sqlx::sqlite::{SqliteConnection, SqliteRow};
use sqlx::{Column as _, Executor as _, Row as _, SqlStr, Statement as _};

use crate::rw_lock::RwLock;

/// The queries that this process has run, by their own text. All texts are constants, so their
/// number is limited.
static PACKED_QUERIES: LazyLock<RwLock<HashMap<&str, &PackedQuery>>> =
    LazyLock::new(RwLock::default);

/// A query that returns the rows of another one in a single cell.
#[derive(Debug)]
pub(in crate::store::db) struct PackedQuery {
    pub(in crate::store::db) text: String,
    /// The names of the other query's columns.
    columns: Vec<String>,
}

/// A row of a [`PackedQuery`].
pub(in crate::store) struct PackedRow {
    columns: &'static [String],
    cells: Vec<Value>,
}

impl PackedQuery {
    /// Wraps a query. The first call for a query asks SQLite for its columns.
    pub(in crate::store::db) async fn of(
        query: &'static str,
        connection: &mut SqliteConnection,
    ) -> sqlx::Result<&'static Self> {
        if let Some(packed) = PACKED_QUERIES.read().get(query) {
            return Ok(packed);
        }
        let prepared = connection.prepare(SqlStr::from_static(query)).await?;
        let columns = prepared.columns().iter();
        let columns = columns.map(|column| column.name().to_owned()).collect();
        let mut queries = PACKED_QUERIES.write();
        let packed = queries
            .entry(query)
            .or_insert_with(|| Box::leak(Box::new(Self::new(query, columns))));
        Ok(packed)
    }

    /// The rows keep their order, because SQLite honours the `ORDER BY` of a subquery for every
    /// aggregate but `count`, `min` and `max`.
    fn new(query: &str, columns: Vec<String>) -> Self {
        let names = Vec::from_iter((0..columns.len()).map(|index| format!("c{index}"))).join(", ");
        let text = format!(
            "WITH packed ({names}) AS ({query})
            SELECT json_group_array(json_array({names})) FROM packed"
        );
        Self { text, columns }
    }

    /// Returns the rows that are in the only row of this query.
    pub(in crate::store::db) fn unpack(
        &'static self,
        row: &SqliteRow,
    ) -> sqlx::Result<impl Iterator<Item = PackedRow> + use<>> {
        let rows: Vec<Vec<Value>> = serde_json::from_str(row.try_get(0)?)
            .map_err(|error| sqlx::Error::Decode(error.into()))?;
        let columns = &self.columns;
        Ok(rows.into_iter().map(|cells| PackedRow { columns, cells }))
    }
}

impl PackedRow {
    /// Reads a cell with `convert`, which returns `None` for a value of another type.
    pub(in crate::store::db) fn get<'a, T>(
        &'a self,
        column: &str,
        convert: impl Fn(&'a Value) -> Option<T>,
    ) -> sqlx::Result<Option<T>> {
        let mut cells = self.columns.iter().zip(&self.cells);
        match cells.find(|(name, _)| *name == column) {
            None => Err(sqlx::Error::ColumnNotFound(column.to_owned())),
            Some((_, Value::Null)) => Ok(None),
            Some((_, cell)) => convert(cell)
                .map(Some)
                .ok_or_else(|| sqlx::Error::ColumnDecode {
                    index: column.to_owned(),
                    source: "the value has another type".into(),
                }),
        }
    }
}

#[cfg(test)]
mod tests {
    use sqlx::Connection as _;

    use super::*;

    #[tokio::test]
    async fn packed_rows_keep_their_order_and_their_exact_values() {
        const QUERY: &str = "SELECT column1 AS number, column2 AS text
            FROM (VALUES (1, NULL), (9223372036854775807, ?), (-2, '[1]')) ORDER BY number DESC";
        let text = "\"ü\\\n\0\u{1F600}";
        let mut connection = SqliteConnection::connect("sqlite::memory:").await.unwrap();
        let packed = PackedQuery::of(QUERY, &mut connection).await.unwrap();
        let row = sqlx::query(packed.text.as_str()).bind(text);
        let row = row.fetch_one(&mut connection).await.unwrap();
        let rows = Vec::from_iter(packed.unpack(&row).unwrap());

        let cells = rows.iter().map(|row| {
            let number = row.get("number", Value::as_i64).unwrap();
            (number.unwrap(), row.get("text", Value::as_str).unwrap())
        });
        assert_eq!(
            Vec::from_iter(cells),
            [(i64::MAX, Some(text)), (1, None), (-2, Some("[1]"))]
        );
        assert!(rows[0].get("text", Value::as_i64).is_err());
        assert!(rows[0].get("other", Value::as_i64).is_err());
    }
}
