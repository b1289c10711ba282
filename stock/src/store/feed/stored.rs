//! Sets of numbers in the table `stock_feed`.

use super::ChangeCursor;
use crate::store::StoreError;
use crate::store::db::row::Row;

/// The maximum number of gaps in the head, so that a cursor fits into a URL. Beyond that, newer
/// entries wait until older gaps are closed.
pub(super) const MAX_GAPS: usize = 200;

/// Reads a set of numbers from a column of `stock_feed`.
pub(super) fn parse_number_set(row: &Row, column: &str) -> Result<ChangeCursor, StoreError> {
    ChangeCursor::parse(&row.string(column)?).ok_or_else(|| StoreError::Damaged {
        reason: format!("stock_feed, {column}: not a set of numbers"),
    })
}
