//! Inlines parameter values into statements for MySQL and MariaDB.
//!
//! The server accepts several such statements in one round trip. Numbers are written as digits and
//! strings as hex, so no input can be interpreted as SQL.

use std::fmt::NumBuffer;

use super::statement::{Statement, Value};

/// Returns the statement's SQL with each `?` replaced by its value.
pub(super) fn inline_values(statement: &Statement<'_>) -> String {
    let sql = statement.sql.mysql;
    debug_assert_eq!(sql.matches('?').count(), statement.values.len(), "{sql}");
    let mut text = String::with_capacity(2 * sql.len());
    let mut pieces = sql.split('?');
    text.push_str(pieces.next().unwrap_or_default());
    for (value, piece) in statement.values.iter().zip(pieces) {
        push_literal(&mut text, value);
        text.push_str(piece);
    }
    text
}

fn push_literal(text: &mut String, value: &Value<'_>) {
    const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";
    match value {
        Value::Number(Some(number)) => text.push_str(number.format_into(&mut NumBuffer::new())),
        Value::Text(Some(value)) => {
            // Mark the hex literal as UTF-8 text, because MySQL does not parse JSON from a binary
            // string.
            text.push_str("_utf8mb4 X'");
            for byte in value.bytes() {
                text.push(char::from(HEX_DIGITS[usize::from(byte >> 4)]));
                text.push(char::from(HEX_DIGITS[usize::from(byte & 15)]));
            }
            text.push('\'');
        }
        Value::Number(None) | Value::Text(None) => text.push_str("NULL"),
        Value::Tuples(rows) => {
            for (index, row) in rows.iter().enumerate() {
                text.push_str(if index == 0 { "(" } else { ",(" });
                push_literals(text, row);
                text.push(')');
            }
        }
    }
}

fn push_literals(text: &mut String, values: &[Value<'_>]) {
    for (index, value) in values.iter().enumerate() {
        if index > 0 {
            text.push(',');
        }
        push_literal(text, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::db::statement::Sql;

    #[test]
    fn strings_in_inlined_sql_tuples_are_hex_encoded() {
        const SQL: Sql = Sql::portable("VALUES ?");
        let row = vec![1.into(), "'\\a".into(), None::<&str>.into()];
        let statement = Statement::new(&SQL, [Value::Tuples(vec![row.clone(), row])]);
        let row = "(1,_utf8mb4 X'275c61',NULL)";
        assert_eq!(inline_values(&statement), format!("VALUES {row},{row}"));
    }

    #[test]
    fn sql_placeholders_are_replaced_by_their_values_as_literals() {
        const SQL: Sql = Sql::portable("a = ?, b = ? WHERE c = ? AND d IS NOT NULL");
        let statement = Statement::new(&SQL, [7.into(), None::<u64>.into(), "'?".into()]);
        assert_eq!(
            inline_values(&statement),
            "a = 7, b = NULL WHERE c = _utf8mb4 X'273f' AND d IS NOT NULL"
        );
    }
}
