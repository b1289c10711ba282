//! Finds the subtotals among the rows of one record, wherever they stand.
//!
//! A sum alone shows nothing, because a shelf can hold as much as all others together. Neither does
//! a label, which may be a supplier's name. A row with both shows that the file has subtotals. All
//! its labelled rows then count as such, even where a recount has changed the sum.

use super::claims::LineClaim;
use crate::files::read::rows::SignedUnits;
use crate::files::read::sums::SubtotalHints;

pub(super) const SUBTOTAL_ERROR: &str = "the row has a label like `Total`, and looks like a totals \
    row for this item; delete it, or skip it with --skip-invalid. If the label is really a name, \
    put an apostrophe before it";

/// What one row contributes to the sum of its record.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Part {
    /// `None` if a negative number cannot be read exactly.
    pub(super) units: Option<SignedUnits>,
    pub(super) hints: SubtotalHints,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PartKind {
    Counted,
    /// The row is counted, with a warning.
    Doubtful,
    Subtotal,
}

/// The rows of one record, added up.
pub(super) struct RecordParts<'a> {
    parts: &'a [LineClaim<Part>],
    /// The hints that all rows share, and that therefore show nothing.
    fewest: SubtotalHints,
    units: i128,
}

impl<'a> RecordParts<'a> {
    pub(super) fn new(parts: &'a [LineClaim<Part>]) -> Self {
        let hints = || parts.iter().map(|part| part.detail.hints);
        let fewest = SubtotalHints {
            labels: hints().map(|hints| hints.labels).min().unwrap_or(0),
            empty_cells: hints().map(|hints| hints.empty_cells).min().unwrap_or(0),
        };
        let units = parts.iter().map(|part| part.detail.signed_units()).sum();
        Self {
            parts,
            fewest,
            units,
        }
    }

    /// Whether a labelled row has the sum of the unlabelled ones, or all labelled rows together do.
    pub(super) fn have_subtotal(&self) -> bool {
        let parts = self.parts.iter().map(|part| &part.detail);
        let mut labelled = parts
            .filter(|part| self.is_labelled(part))
            .map(Part::signed_units);
        let together: i128 = labelled.clone().sum();
        let rest = self.units - together;
        rest != 0 && (together == rest || labelled.any(|units| units == rest))
    }

    /// At least one of a record's rows is no subtotal.
    pub(super) fn kind_of(&self, part: &Part, file_has_subtotals: bool) -> PartKind {
        let is_unlabelled_sum = part.hints.empty_cells > self.fewest.empty_cells
            && 2 * part.signed_units() == self.units;
        if self.is_labelled(part) && file_has_subtotals {
            PartKind::Subtotal
        } else if (self.is_labelled(part) || is_unlabelled_sum) && part.signed_units() != 0 {
            PartKind::Doubtful
        } else {
            PartKind::Counted
        }
    }

    fn is_labelled(&self, part: &Part) -> bool {
        part.hints.labels > self.fewest.labels
    }
}

impl Part {
    fn signed_units(&self) -> i128 {
        let units = self
            .units
            .and_then(|units| units.quantity.or(units.expected));
        units.map_or(0, i128::from)
    }
}
