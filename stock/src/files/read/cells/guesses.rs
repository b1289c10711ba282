//! Guesses which variants a row without a readable name might refer to. A wrong guess only skips a
//! record, while a missed one sets it from a part of its rows.

use super::RowCells;
use crate::domain::operation::Id;
use crate::domain::sku::Sku;
use crate::files::read::columns::ColumnRole;
use crate::files::read::number::{is_number, parse_whole_number};
use crate::files::read::rows::RecordName;
use crate::files::read::sku_cell::unescape_sku;

impl RowCells<'_> {
    pub(super) fn guess_record_names(&self) -> Vec<RecordName> {
        // A location without a number is another warehouse, unless it is a shelf in a sum.
        let is_elsewhere =
            self.unnumbered_warehouse().is_some() && !self.file.options.sums_repeated_rows();
        if is_elsewhere || !self.may_name_a_record() {
            return Vec::new();
        }
        let name = |sku, variant_id| RecordName {
            sku,
            variant_id,
            warehouse_id: Id::default(),
        };
        let mut names = Vec::new();
        for text in self.texts_that_may_be(ColumnRole::Sku) {
            let sku = unescape_sku(text).ok().and_then(|text| Sku::new(text).ok());
            names.push(name(sku, None));
        }
        for text in self.texts_that_may_be(ColumnRole::VariantId) {
            let number = parse_whole_number(text, None).ok();
            names.push(name(None, number.and_then(|number| Id::new(number).ok())));
        }
        names
    }

    /// The parts of the row that may belong in a column. If its cells are in the wrong columns,
    /// that is any text, but a number only where the column may have moved. Others are quantities.
    fn texts_that_may_be(&self, role: ColumnRole) -> Vec<&str> {
        let Some(column) = self.position(role) else {
            return Vec::new();
        };
        if self.check_cells_match_columns().is_ok() {
            return vec![self.text(Some(column))];
        }
        let separators = [self.file.header.delimiter, '\n', '"'];
        let mut texts = Vec::new();
        for (position, &cell) in self.cells.iter().enumerate() {
            let parts = cell.split(separators).map(str::trim).chain([cell]);
            let may_have_number = self.may_have_moved(column, position);
            texts.extend(parts.filter(|part| may_have_number || !is_number(part)));
        }
        texts
    }

    /// Whether a column's number may have ended up at this position. Missing cells move it to the
    /// left, and stray delimiters to the right, unless it starts the row.
    fn may_have_moved(&self, column: usize, position: usize) -> bool {
        let (found, expected) = (self.cells.len(), self.named_column_count());
        let may_be_in_second_row = found + 1 >= 2 * expected && position + 1 >= expected;
        if self.row.quote_issue.is_some() || may_be_in_second_row {
            true
        } else if column == 0 && is_number(self.text(Some(0))) {
            position == 0
        } else if found < expected {
            position <= column
        } else {
            position >= column
        }
    }
}
