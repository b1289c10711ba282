//! Recognises the totals row at the bottom of a list.

use crate::domain::operation::Quantity;

pub(super) const TOTALS_ROW_ERROR: &str = "the row looks like a totals row; delete it, or skip it \
    with --skip-invalid. If its label is really a SKU, put an apostrophe before it";

pub(super) const TOTALS_ROW_WARNING: &str = "the row may be a totals row, because its quantity is \
    the sum of the rows above; if so, delete it";

/// NOTE: the export escapes SKUs that match one of these labels, so adding a label would make
/// earlier exports invalid.
const TOTALS_LABELS: [&str; 7] = [
    "total",
    "totals",
    "subtotal",
    "grand total",
    "sum",
    "summe",
    "gesamt",
];

/// Words that suggest a totals row when they appear anywhere in a cell.
const TOTAL_WORDS: [&str; 13] = [
    "total",
    "totaal",
    "sum",
    "som",
    "gesamt",
    "ergebnis",
    "razem",
    "celkem",
    "toplam",
    "итого",
    "合計",
    "合计",
    "总计",
];

/// The sum of the quantities of some rows.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RunningTotal {
    units: u64,
    rows: u64,
}

impl RunningTotal {
    pub(super) fn add(&mut self, quantity: Option<Quantity>) {
        if let Some(units @ 1..) = quantity.map(Quantity::get) {
            self.units = self.units.saturating_add(units);
            self.rows += 1;
        }
    }

    /// Whether this quantity is the sum of at least two rows.
    pub(super) fn matches_sum_of_several_rows(self, quantity: Option<Quantity>) -> bool {
        self.rows > 1 && quantity.map(Quantity::get) == Some(self.units)
    }
}

/// Whether a cell is a label like `Total`, which a totals row has instead of a SKU.
pub(super) fn is_totals_label(cell: &str) -> bool {
    let text = cell.trim_end_matches(':');
    TOTALS_LABELS
        .iter()
        .any(|label| label.eq_ignore_ascii_case(text))
}

/// Whether a cell contains one of the [`TOTAL_WORDS`], and so might label a totals row.
pub(super) fn has_total_word(cell: &str) -> bool {
    let text = cell.to_lowercase();
    TOTAL_WORDS.iter().any(|word| text.contains(word))
}

/// Whether a row without a SKU is a totals row.
pub(super) fn is_unnamed_totals_row(
    cells: &[&str],
    quantity: Option<Quantity>,
    above: RunningTotal,
) -> bool {
    let is_no_title = |cell: &&str| has_total_word(cell) || !cell.contains(char::is_alphabetic);
    cells.iter().any(|cell| is_totals_label(cell))
        || (above.matches_sum_of_several_rows(quantity) && cells.iter().all(is_no_title))
}
