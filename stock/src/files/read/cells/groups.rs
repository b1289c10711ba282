//! Recognises a row that belongs with the rows above: as their total, or as a further shelf.

use super::RowCells;
use crate::files::error::{RowProblem, WarningTopic};
use crate::files::quoting::quoted;
use crate::files::read::columns::ColumnRole;
use crate::files::read::sums;

impl RowCells<'_> {
    /// Whether the row is a totals row, or looks enough like one to get a warning.
    pub(in crate::files::read) fn may_be_totals_row(&self) -> bool {
        self.is_totals_row() || self.totals_row_warning().is_some()
    }

    pub(super) fn is_totals_row(&self) -> bool {
        let is_labelled = |role| sums::is_totals_label(self.text(self.position(role)));
        let sums_warehouses = is_labelled(ColumnRole::Warehouse) && self.warehouse().is_err();
        if is_labelled(ColumnRole::Sku) || is_labelled(ColumnRole::VariantId) || sums_warehouses {
            return true;
        }
        if self.has_sku_or_variant_id() && self.check_cells_match_columns().is_ok() {
            return false;
        }
        sums::is_unnamed_totals_row(&self.cells, self.readable_quantity(), self.above)
    }

    /// Warns about a row that may sum up the rows above, or an item's warehouses.
    pub(super) fn totals_row_warning(&self) -> Option<RowProblem> {
        let (sku, warehouse) = (
            self.position(ColumnRole::Sku),
            self.position(ColumnRole::Warehouse),
        );
        let has_id = !self.text(self.position(ColumnRole::VariantId)).is_empty();
        let position = if !has_id
            && self
                .above
                .may_be_summed_up_by(self.text(sku), self.readable_quantity())
        {
            sku?
        } else if warehouse.is_some() && self.text(warehouse).is_empty() {
            self.cells
                .iter()
                .position(|cell| sums::is_totals_label(cell))?
        } else {
            return None;
        };
        Some(self.cell_problem(Some(position), sums::TOTALS_ROW_WARNING))
    }

    /// Warns about a row without a SKU below a row with one, because reports often print a SKU only
    /// once for a group of rows.
    pub(super) fn continued_group_warning(&self) -> Option<RowProblem> {
        if self.above.name.is_empty() || self.has_sku_or_variant_id() {
            return None;
        }
        // Next to a shelf's number, the sum of the rows above may be a coincidence.
        let filled = || self.cells.iter().filter(|cell| !cell.is_empty());
        let has_no_shelf = filled().count() == 1 || filled().any(|cell| sums::has_total_word(cell));
        if has_no_shelf && self.is_totals_row() {
            return None;
        }
        let cause = format!(
            "this row may belong to {} in the row above, which --skip-invalid imports without \
             these units",
            quoted(&self.above.name)
        );
        let mut warning = self.cell_problem(self.position(ColumnRole::Quantity), cause);
        // If rows are added up, every such item is named.
        warning.topic =
            (!self.file.options.sums_repeated_rows()).then_some(WarningTopic::ContinuedGroup);
        Some(warning)
    }
}
