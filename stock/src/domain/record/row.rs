//! The row of a record in the database.

use super::StockRecord;
use crate::domain::held::Held;

/// A record, with the columns that only writers need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StockRow {
    /// The record.
    pub record: StockRecord,
    /// The largest fencing token with which the row has been written, or 0.
    pub fence: u64,
    /// The units that open holds have locked and reserved.
    pub held: Held,
    /// The version up to which the log has been pruned.
    pub pruned_version: u64,
    /// Set while Redis accepts the orders of the record. It is a new random number each time that
    /// Redis loads the record.
    pub resident_epoch: Option<u64>,
}

/// An update of a row. It is written only if the row is still as it was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowWrite {
    /// The version that was read.
    pub version: u64,
    /// The fence that was read.
    pub fence: u64,
    /// The new row.
    pub row: StockRow,
}

impl RowWrite {
    /// Replaces `before`, which was read, by `after`.
    #[must_use]
    pub fn new(before: &StockRow, after: StockRow) -> Self {
        Self {
            version: before.record.version,
            fence: before.fence,
            row: after,
        }
    }
}
