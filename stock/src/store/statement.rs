//! A statement, and the values that it takes.

use std::borrow::Cow;

use serde::Serialize;

/// A statement in both dialects. The texts never change, so each connection prepares them once.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sql {
    /// For MySQL and MariaDB.
    pub(super) mysql: &'static str,
    pub(super) sqlite: &'static str,
}

impl Sql {
    /// A text that all databases understand.
    pub(super) const fn same(text: &'static str) -> Self {
        Self {
            mysql: text,
            sqlite: text,
        }
    }
}

/// A number, a text, or NULL.
#[derive(Debug, Clone, Serialize)]
#[serde(untagged)]
pub(super) enum Value<'a> {
    Number(Option<u64>),
    Text(Option<Cow<'a, str>>),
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
pub(super) struct Statement<'a> {
    pub(super) sql: &'static Sql,
    pub(super) values: Vec<Value<'a>>,
}

impl<'a> Statement<'a> {
    /// A statement with its first values. The others follow with [`bind`](Self::bind) and [`rows`](Self::rows).
    pub(super) fn new(sql: &'static Sql, values: impl IntoIterator<Item = Value<'a>>) -> Self {
        Self {
            sql,
            values: values.into_iter().collect(),
        }
    }

    /// Adds a value.
    pub(super) fn bind(mut self, value: impl Into<Value<'a>>) -> Self {
        self.values.push(value.into());
        self
    }

    /// Any number of rows as one value: a JSON array of arrays, which the database unpacks.
    pub(super) fn rows<R: Serialize>(mut self, rows: impl IntoIterator<Item = R>) -> Self {
        let rows: Vec<_> = rows.into_iter().collect();
        // Numbers and texts always become JSON.
        let json = serde_json::to_string(&rows).unwrap_or_default();
        self.values.push(Value::Text(Some(json.into())));
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_become_one_json_array() {
        const SQL: Sql = Sql::same("?");
        let row: [Value<'_>; 4] = [
            7.into(),
            r#"a"b\c"#.into(),
            None::<u64>.into(),
            None::<&str>.into(),
        ];
        let statement = Statement::new(&SQL, []).rows([&row, &row]);
        let Value::Text(Some(json)) = &statement.values[0] else {
            panic!("{statement:?}")
        };
        assert_eq!(json, r#"[[7,"a\"b\\c",null,null],[7,"a\"b\\c",null,null]]"#);
    }
}
