//! Collects the signs that a row sums up others.

use super::RowCells;
use crate::files::read::columns::ColumnRole;
use crate::files::read::number::is_number;
use crate::files::read::rows::Cell;
use crate::files::read::totals::{Label, Mark, is_reserved_label};

impl RowCells<'_> {
    /// A variant id shows that a row is an item, unless its label is one that an export would have
    /// escaped.
    pub(super) fn totals_label(&self) -> Option<Label> {
        let [sku, id] =
            [ColumnRole::Sku, ColumnRole::VariantId].map(|role| self.text(self.position(role)));
        match (sku, id) {
            ("", "") if self.has_only_sums() => Some(Label::Missing),
            ("", "") => {
                let mut labels = self.cells.iter().filter_map(|cell| Label::of_sku(cell));
                labels.find(|label| *label == Label::Alone)
            }
            (label, "") | ("", label) => Label::of_sku(label),
            _ => is_reserved_label(sku).then_some(Label::Alone),
        }
    }

    /// If rows are added up, a number next to the units may be a shelf of the item above.
    fn has_only_sums(&self) -> bool {
        let is_summed = self.file.options.sums_repeated_rows();
        self.cells.iter().enumerate().all(|(at, cell)| {
            let may_be_sum = !is_summed || self.unit_positions().contains(&Some(at));
            cell.is_empty() || (may_be_sum && is_number(cell))
        })
    }

    pub(super) fn totals_cell(&self, marks: &[Mark]) -> Option<Cell> {
        marks.iter().rev().find_map(|mark| match mark {
            Mark::AnyWord(at) if self.totals_label().is_none() => Some(self.cell(*at)),
            _ => None,
        })
    }

    pub(super) fn subtotal_marks(&self) -> Vec<Mark> {
        let has_default = self.file.warehouse_column_with_default().is_some();
        if !self.file.options.sums_repeated_rows() && !has_default {
            return Vec::new();
        }
        // A record may be named by its SKU in one row, and by its id in another.
        let names = [ColumnRole::Sku, ColumnRole::VariantId].map(|role| self.position(role));
        let others = (0..self.named_column_count()).filter(|at| !names.contains(&Some(*at)));
        others
            .flat_map(|at| Mark::of_cell(at, self.text(Some(at))))
            .collect()
    }
}
