//! Recognises the rows of a count that has been applied before.
//!
//! Such a row's record no longer has the expected stock, but the counted one. A sale can bring that
//! about by coincidence, and then the count is out of date. Only the log tells the two apart.

use std::collections::HashMap;

use super::batches::ResolvedRow;
use crate::domain::record::StockRecord;
use crate::files::read::rows::Row;
use crate::inventory::Error;
use crate::store::Store;
use crate::store::records::import::StockChange;

/// For the rows of a batch that may have been applied, the last change of each record's stock.
pub(super) struct AppliedCounts(HashMap<u64, StockChange>);

impl AppliedCounts {
    pub(super) async fn read(store: &Store, rows: &[&ResolvedRow]) -> Result<Self, Error> {
        let records = rows.iter().filter_map(|ResolvedRow { row, record, .. }| {
            record.filter(|record| outdated_expected_stock(row, *record).is_some())
        });
        let records = Vec::from_iter(records);
        Ok(Self(store.last_stock_changes(&records).await?))
    }

    /// Whether the record has the row's quantity because it was created with it, or was reset to it
    /// from the expected stock.
    pub(super) fn contains(&self, row: &Row, record: StockRecord) -> bool {
        let Some(expected) = outdated_expected_stock(row, record) else {
            return false;
        };
        match self.0.get(&record.id) {
            Some(StockChange::Creation) => true,
            Some(StockChange::Reset { from }) => *from == expected,
            Some(StockChange::Other) | None => false,
        }
    }
}

/// Returns the row's expected stock, if the record has the counted one instead.
fn outdated_expected_stock(row: &Row, record: StockRecord) -> Option<u64> {
    let (expected, counted) = (row.expected?.get(), row.quantity?.get());
    (expected != counted && record.levels.stock() == counted).then_some(expected)
}
