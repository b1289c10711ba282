//! The rules that apply only to the rows of a delivery.

use super::RowCells;
use crate::files::error::RowProblem;
use crate::files::read::columns::ColumnRole;
use crate::files::read::number::is_nonzero_or_yes;

const MISSING_QUANTITY_ERROR: &str = "no quantity; enter how many units have arrived, or 0";

const UNREAD_SHORTFALL_COLUMN_WARNING: &str = "this column is not read. If the row's quantity includes these \
    units, they will go on sale, so subtract them, or name another column with --column \
    quantity=HEADER";

impl RowCells<'_> {
    pub(super) fn is_delivery(&self) -> bool {
        self.file.options.add.is_some()
    }

    /// Checks a row without a quantity. A count may leave it out, but a delivery must say how many
    /// units of each item have arrived.
    pub(super) fn check_missing_quantity(&self) -> Result<(), RowProblem> {
        if self.is_delivery() && self.has_sku_or_variant_id() {
            let position = self.position(ColumnRole::Quantity);
            return Err(self.cell_problem(position, MISSING_QUANTITY_ERROR));
        }
        Ok(())
    }

    /// Warnings about the missing or damaged units of a delivery's row.
    pub(super) fn missing_or_damaged_warnings(&self) -> impl Iterator<Item = RowProblem> {
        let positions = self.columns.shortfalls.iter().map(|at| Some(*at));
        positions
            .filter(|position| is_nonzero_or_yes(self.text(*position)))
            .map(|position| self.cell_problem(position, UNREAD_SHORTFALL_COLUMN_WARNING))
    }
}
