//! A statement, and the values that it takes.
//!
//! Sets of rows are JSON arrays, which the database unpacks. MySQL and MariaDB join a set in its
//! own order (`STRAIGHT_JOIN`), by the index that is named. Otherwise they read small tables from
//! end to end, and lock each row that they read. A `LIMIT` keeps the order of a sorted set: without
//! it they may leave out the sorting.
//!
//! A text in such an array travels as [`Hex`]. MariaDB before 10.6.20, 10.11.10 and 11.4.4 does not
//! undo the escapes of JSON in `JSON_TABLE` (MDEV-27412).
//!
//! Times are read and given as microseconds since 1970. SQLite's own clock has milliseconds.

use std::borrow::Cow;

use serde::{Serialize, Serializer};

/// The expression that reads a time from this column.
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

/// The expression that reads a [`Hex`] from this column: an id in `ascii` or a text in `utf8` on
/// MySQL and MariaDB, or either on `sqlite`. The column of a `JSON_TABLE` needs two characters for
/// each byte.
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

/// A text in a set of [rows](Statement::bind_rows), written as hexadecimal digits. The statement
/// reads it with [`unhex`].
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
    /// A text that all databases understand.
    pub(in crate::store) const fn portable(text: &'static str) -> Self {
        Self {
            mysql: text,
            sqlite: text,
        }
    }
}

/// What takes the place of a question mark. `None` is NULL.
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
    /// How many rows it must write, if any other number is a conflict.
    pub(in crate::store) must_write: Option<usize>,
}

impl<'a> Statement<'a> {
    /// A statement with its first values. The others follow with [`bind`](Self::bind) and
    /// [`bind_rows`](Self::bind_rows).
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

    /// Makes it a conflict if the statement writes another number of rows: one of them was not as
    /// it was read.
    pub(in crate::store) fn must_write(mut self, rows: usize) -> Self {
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

    /// Any number of rows as one value: a JSON array of arrays, which the database unpacks. A
    /// user's text must be a [`Hex`].
    pub(in crate::store) fn bind_rows<R: Serialize>(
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

/// Sorts the keys for a statement, and removes duplicates. A join would find a row once for each of
/// them.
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
        let statement = Statement::new(&SQL, []).bind_rows([&row, &row]);
        let Value::Text(Some(json)) = &statement.values[0] else {
            panic!("{statement:?}")
        };
        assert_eq!(json, r#"[[7,"61225cc3bc",null],[7,"61225cc3bc",null]]"#);
    }
}
