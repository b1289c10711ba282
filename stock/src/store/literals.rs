//! Statements for MySQL and MariaDB with their values written into them.
//!
//! The server takes several such texts in one round trip. Numbers are written as digits and texts as hexadecimal, so no
//! input can become SQL.

use crate::domain::log::LogEntry;
use crate::store::rows;
use crate::store::statement::{Statement, Value};
use crate::store::statements::APPEND_ENTRIES;

/// About the length of a row of the log.
const ROW: usize = 300;

/// A statement with its values in the places of the question marks.
pub(super) fn filled(statement: &Statement<'_>) -> String {
    let sql = statement.sql.mysql;
    debug_assert_eq!(sql.matches('?').count(), statement.values.len(), "{sql}");
    let mut text = String::with_capacity(2 * sql.len());
    let mut pieces = sql.split('?');
    text.push_str(pieces.next().unwrap_or_default());
    for (value, piece) in statement.values.iter().zip(pieces) {
        push(&mut text, value);
        text.push_str(piece);
    }
    text
}

/// A statement that adds entries to the log.
pub(super) fn append(entries: &[LogEntry]) -> String {
    insert(APPEND_ENTRIES.mysql, entries.iter().map(rows::of_entry))
}

/// An `INSERT` that ends with `VALUES`, followed by these rows.
pub(super) fn insert<'a, R: AsRef<[Value<'a>]>>(
    beginning: &str,
    rows: impl ExactSizeIterator<Item = R>,
) -> String {
    let mut text = String::with_capacity(beginning.len() + rows.len() * ROW);
    text.push_str(beginning);
    for (number, row) in rows.enumerate() {
        text.push_str(if number == 0 { "(" } else { "),(" });
        for (column, value) in row.as_ref().iter().enumerate() {
            if column > 0 {
                text.push(',');
            }
            push(&mut text, value);
        }
    }
    text.push(')');
    text
}

fn push(text: &mut String, value: &Value<'_>) {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    match value {
        Value::Number(Some(number)) => text.push_str(itoa::Buffer::new().format(*number)),
        Value::Text(Some(value)) => {
            // MySQL reads no JSON from a binary string.
            text.push_str("_utf8mb4 X'");
            for byte in value.bytes() {
                text.push(char::from(DIGITS[usize::from(byte >> 4)]));
                text.push(char::from(DIGITS[usize::from(byte & 15)]));
            }
            text.push('\'');
        }
        Value::Number(None) | Value::Text(None) => text.push_str("NULL"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::levels::StockLevels;
    use crate::domain::operation::{Operation, Quantity, StockKey};
    use crate::domain::request::RequestId;
    use crate::store::statement::Sql;

    #[test]
    fn rows_of_the_log_have_no_text_that_could_be_taken_for_anything_else() {
        let entry = LogEntry {
            stock_id: 1,
            key: StockKey::new(2, 3).unwrap(),
            request_id: RequestId::new("'\\a").unwrap(),
            position: 4,
            order_id: None,
            expires_in: None,
            action: Operation::Lock,
            quantity: Quantity::new(5).unwrap(),
            before: StockLevels::new(6, 7, 8).unwrap(),
            after: StockLevels::new(1, 12, 8).unwrap(),
            fence: Some(9_007_199_254_740_991),
            version: 10,
        };
        let row = "(1,2,3,_utf8mb4 X'275c61',4,NULL,NULL,_utf8mb4 X'6c6f636b',5,21,6,7,8,21,1,12,8,9007199254740991,10)";
        assert_eq!(
            append(&[entry.clone(), entry]),
            format!("{}{row},{row}", APPEND_ENTRIES.mysql)
        );
    }

    #[test]
    fn values_stand_where_question_marks_stood() {
        const SQL: Sql = Sql::same("a = ?, b = ? WHERE c = ? AND d IS NOT NULL");
        let statement = Statement::new(&SQL, [7.into(), None::<u64>.into(), "'?".into()]);
        assert_eq!(
            filled(&statement),
            "a = 7, b = NULL WHERE c = _utf8mb4 X'273f' AND d IS NOT NULL"
        );
    }
}
