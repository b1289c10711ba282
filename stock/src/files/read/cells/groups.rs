//! Recognises a row that belongs with the rows above: as their total, or as a further shelf.

use super::RowCells;
use crate::files::error::{RowProblem, WarningTopic};
use crate::files::quoting::quoted;
use crate::files::read::columns::ColumnRole;
use crate::files::read::sums::{self, Label, SubtotalHints};

impl RowCells<'_> {
    /// Whether the row is a totals row, or looks enough like one to get a warning.
    pub(in crate::files::read) fn may_be_totals_row(&self) -> bool {
        self.is_totals_row() || self.totals_row_warning().is_some()
    }

    /// How many cells are empty. A missing SKU or id does not count.
    fn empty_cell_count(&self) -> usize {
        let empty = self.cells.iter().filter(|cell| cell.is_empty()).count();
        empty.saturating_sub(usize::from(!self.has_sku_or_variant_id()))
    }

    pub(super) fn subtotal_hints(&self) -> SubtotalHints {
        if !self.file.options.sums_repeated_rows() {
            return SubtotalHints::default();
        }
        // The SKU is no label, because an apostrophe before it would name another item.
        let cells = self.cells.iter().enumerate();
        let labels = cells
            .filter(|(position, _)| Some(*position) != self.position(ColumnRole::Sku))
            .filter_map(|(position, &cell)| Some((Label::in_cell(position, cell)?, cell.into())));
        SubtotalHints {
            labels: labels.collect(),
            empty_cells: self.empty_cell_count(),
        }
    }

    pub(super) fn is_totals_row(&self) -> bool {
        let is_labelled = |role| sums::is_totals_label(self.text(self.position(role)));
        if is_labelled(ColumnRole::Sku) || is_labelled(ColumnRole::VariantId) {
            return true;
        }
        if self.has_sku_or_variant_id() && self.check_cells_match_columns().is_ok() {
            return false;
        }
        sums::is_unnamed_totals_row(&self.cells, self.readable_quantity(), self.above)
    }

    /// Warns about a row that may sum up other rows: one with a label like `MUG Total` instead of a
    /// SKU, or one that leaves out the warehouse and may cover all of them.
    pub(super) fn totals_row_warning(&self) -> Option<RowProblem> {
        let (sku, quantity) = (
            self.text(self.position(ColumnRole::Sku)),
            self.readable_quantity(),
        );
        let has_label = (sku.contains(' ') && sums::is_subtotal_label(sku))
            || (self.above.add_up_to(quantity) && sums::has_total_word(sku))
            || self.above.have_item_total(sku, quantity);
        let has_id = !self.text(self.position(ColumnRole::VariantId)).is_empty();
        let warehouse = self.position(ColumnRole::Warehouse);
        let sums_warehouses = warehouse.is_some()
            && self.text(warehouse).is_empty()
            && self.has_sku_or_variant_id()
            && (self.above.item_adds_up_to(self.sku_or_id(), quantity)
                || self.cells.iter().any(|cell| sums::is_totals_label(cell)));
        let position = self
            .position(ColumnRole::Sku)
            .or(self.position(ColumnRole::VariantId));
        ((has_label && !has_id) || sums_warehouses)
            .then(|| self.cell_problem(position, sums::TOTALS_ROW_WARNING))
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
