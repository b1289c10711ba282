//! A statement, and the values that it takes.
//!
//! Sets of rows are passed as JSON arrays, which the database unpacks. On MySQL and MariaDB,
//! statements force the join to follow the set's order (`STRAIGHT_JOIN`) and name the index to use.
//! Otherwise the server would scan small tables in full, and lock every row that it reads. A sorted
//! set also needs a `LIMIT`, because the server may skip the sort without one.
//!
//! Strings in these arrays are sent as [`Hex`], because MariaDB before 10.6.20, 10.11.10 and 11.4.4
//! does not decode JSON escapes in `JSON_TABLE` (MDEV-27412).
//!
//! Times are read and passed as microseconds since the Unix epoch. SQLite's own clock has only
//! millisecond resolution.

use std::borrow::Cow;

use serde::{Serialize, Serializer};

/// Builds the SQL expression that converts a time column to microseconds since the Unix epoch.
macro_rules! micros {
    (mysql, $column:literal) => {
        concat!("TIMESTAMPDIFF(MICROSECOND, '1970-01-01', ", $column, ")")
    };
    (sqlite, $column:literal) => {
        concat!(
            "CAST(ROUND((julianday(",
            $column,
            ") - 2440587.5) * 86400000) AS INTEGER) * 1000"
        )
    };
}

/// Builds the SQL expression that decodes a [`Hex`] column. On MySQL and MariaDB, use `ascii` for
/// ids and `utf8` for other strings. `sqlite` handles both. The `JSON_TABLE` column must have room
/// for two characters per byte.
macro_rules! unhex {
    (ascii, $column:literal) => {
        concat!(
            "CONVERT(UNHEX(",
            $column,
            ") USING ascii) COLLATE ascii_bin"
        )
    };
    (utf8, $column:literal) => {
        concat!(
            "CONVERT(UNHEX(",
            $column,
            ") USING utf8mb4) COLLATE utf8mb4_bin"
        )
    };
    (sqlite, $column:literal) => {
        concat!("CAST(unhex(", $column, ") AS TEXT)")
    };
}

pub(in crate::store) use {micros, unhex};

/// A string in a set of [rows](Statement::bind_rows_as_json), serialized as hex. The statement
/// decodes it with [`unhex`].
#[derive(Debug, Clone, Copy)]
pub(in crate::store) struct Hex<'a>(pub(in crate::store) &'a str);

impl Serialize for Hex<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&hex::encode(self.0))
    }
}

/// A statement in both dialects.
#[derive(Debug, Clone, Copy)]
pub(in crate::store) struct Sql {
    /// For MySQL and MariaDB.
    pub(in crate::store) mysql: &'static str,
    pub(in crate::store) sqlite: &'static str,
}

impl Sql {
    /// Creates a statement whose SQL is the same in both dialects.
    pub(in crate::store) const fn portable(text: &'static str) -> Self {
        Self {
            mysql: text,
            sqlite: text,
        }
    }
}

/// The value for a `?` placeholder. `None` is NULL.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(untagged)]
pub(in crate::store) enum Value<'a> {
    Number(Option<u64>),
    Text(Option<Cow<'a, str>>),
    /// The rows after `VALUES`, or one list after `IN`: literals for MySQL and MariaDB, and JSON
    /// for SQLite.
    Tuples(Vec<Vec<Value<'a>>>),
}

impl From<u64> for Value<'_> {
    fn from(number: u64) -> Self {
        Self::Number(Some(number))
    }
}

impl From<Option<u64>> for Value<'_> {
    fn from(number: Option<u64>) -> Self {
        Self::Number(number)
    }
}

impl From<Hex<'_>> for Value<'_> {
    fn from(Hex(text): Hex<'_>) -> Self {
        Self::Text(Some(hex::encode(text).into()))
    }
}

impl<'a> From<&'a str> for Value<'a> {
    fn from(text: &'a str) -> Self {
        Self::Text(Some(text.into()))
    }
}

impl<'a> From<Option<&'a str>> for Value<'a> {
    fn from(text: Option<&'a str>) -> Self {
        Self::Text(text.map(Into::into))
    }
}

/// A statement with its values.
#[derive(Debug, Clone)]
pub(in crate::store) struct Statement<'a> {
    pub(in crate::store) sql: &'static Sql,
    pub(in crate::store) values: Vec<Value<'a>>,
    /// If set, the exact number of rows that the statement must write. Any other count is a
    /// conflict.
    pub(in crate::store) must_write: Option<usize>,
}

impl<'a> Statement<'a> {
    /// A statement with its first values. The others follow with [`bind`](Self::bind) and
    /// [`bind_rows_as_json`](Self::bind_rows_as_json).
    pub(in crate::store) fn new(
        sql: &'static Sql,
        values: impl IntoIterator<Item = Value<'a>>,
    ) -> Self {
        Self {
            sql,
            values: values.into_iter().collect(),
            must_write: None,
        }
    }

    /// Reports a conflict unless the statement writes exactly `rows` rows. A different count means
    /// that a row has changed since it was read.
    pub(in crate::store) fn expect_rows_written(mut self, rows: usize) -> Self {
        self.must_write = Some(rows);
        self
    }

    /// Whether the statement only reads on MySQL and MariaDB.
    pub(super) fn is_select(&self) -> bool {
        self.sql.mysql.starts_with("SELECT")
    }

    /// Adds a value.
    pub(in crate::store) fn bind(mut self, value: impl Into<Value<'a>>) -> Self {
        self.values.push(value.into());
        self
    }

    /// Binds any number of rows as a single value: a JSON array of arrays, which the database
    /// unpacks. Strings from users must be wrapped in [`Hex`].
    pub(in crate::store) fn bind_rows_as_json<R: Serialize>(
        mut self,
        rows: impl IntoIterator<Item = R>,
    ) -> Self {
        let rows: Vec<_> = rows.into_iter().collect();
        // The default is never used, because numbers and texts always serialize.
        let json = serde_json::to_string(&rows).unwrap_or_default();
        debug_assert!(!json.contains('\\'), "a text is no `Hex`: {json}");
        self.values.push(Value::Text(Some(json.into())));
        self
    }
}

/// Sorts the keys for a statement and removes duplicates, which would make a join return the same
/// row several times.
pub(in crate::store) fn sorted_distinct<T: Ord>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut items: Vec<_> = items.collect();
    items.sort_unstable();
    items.dedup();
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_bound_to_a_statement_as_one_json_array() {
        const SQL: Sql = Sql::portable("?");
        let row = (7, Hex(r#"a"\ü"#), None::<u64>);
        let statement = Statement::new(&SQL, []).bind_rows_as_json([&row, &row]);
        let Value::Text(Some(json)) = &statement.values[0] else {
            panic!("{statement:?}")
        };
        assert_eq!(json, r#"[[7,"61225cc3bc",null],[7,"61225cc3bc",null]]"#);
    }
}
