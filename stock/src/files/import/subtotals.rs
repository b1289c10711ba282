//! Finds the subtotals among the rows of one record, wherever they stand.
//!
//! A sum alone shows nothing, because a shelf can hold as much as all others together. Neither does
//! a label, which may be a supplier's name. A row with both is a subtotal, and a row with weaker
//! signs is counted with a warning.

use crate::files::read::rows::SignedUnits;
use crate::files::read::sums::SubtotalHints;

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
    Doubtful,
    Subtotal,
}

/// Returns the kind of each of a record's rows. At least one of them is counted.
pub(super) fn classify(parts: &[Part]) -> Vec<PartKind> {
    let labelled = Suspects::with_more(parts, |hints| hints.labels);
    let worded = Suspects::with_more(parts, |hints| hints.words);
    let emptier = Suspects::with_more(parts, |hints| hints.empty_cells);
    let kind = |part: &Part| {
        let is_labelled = labelled.include(part);
        let may_be_sum = (worded.include(part) && worded.sum_up_the_rest)
            || (emptier.include(part) && emptier.sum_up_the_rest && emptier.other_rows > 1);
        if is_labelled && labelled.sum_up_the_rest {
            PartKind::Subtotal
        } else if (is_labelled || may_be_sum) && part.signed_units() != 0 {
            PartKind::Doubtful
        } else {
            PartKind::Counted
        }
    };
    parts.iter().map(kind).collect()
}

/// The rows that have more hints of one kind than another row of the record.
struct Suspects {
    count_hints: fn(SubtotalHints) -> u8,
    fewest_hints: u8,
    /// Whether one of them has as many units as the other rows, or all of them together do.
    sum_up_the_rest: bool,
    other_rows: usize,
}

impl Suspects {
    fn with_more(parts: &[Part], count_hints: fn(SubtotalHints) -> u8) -> Self {
        let hints = |part: &Part| count_hints(part.hints);
        let fewest_hints = parts.iter().map(hints).min().unwrap_or_default();
        let others = || parts.iter().filter(|part| hints(part) == fewest_hints);
        let rest: i128 = others().map(Part::signed_units).sum();
        let suspects = parts.iter().filter(|part| hints(part) > fewest_hints);
        let mut units = suspects.map(Part::signed_units);
        Self {
            count_hints,
            fewest_hints,
            sum_up_the_rest: units.clone().sum::<i128>() == rest
                || units.any(|units| units == rest),
            other_rows: others().count(),
        }
    }

    fn include(&self, part: &Part) -> bool {
        (self.count_hints)(part.hints) > self.fewest_hints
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
