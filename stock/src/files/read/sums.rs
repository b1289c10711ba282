//! Recognises totals rows: at the bottom of a list, below a group of rows, or among the rows of one
//! record.

use crate::domain::operation::Quantity;

pub(crate) const TOTALS_ROW_ERROR: &str = "the row looks like a totals row; delete it, or skip it \
    with --skip-invalid. If its label is really a SKU or a name, put an apostrophe before it";

pub(crate) const TOTALS_ROW_WARNING: &str =
    "the row may be a totals row, whose units would count twice; if so, delete it";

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

/// What the rows above show about the next one.
#[derive(Debug, Default)]
pub(super) struct RowsAbove {
    /// All rows but the totals rows.
    all: RunningTotal,
    /// The rows since the last totals row.
    group: RunningTotal,
    /// The SKU or else the id in the previous row. Empty if it has neither, or is a totals row.
    pub(super) name: String,
}

/// The sum of the quantities of some rows.
#[derive(Debug, Clone, Copy, Default)]
struct RunningTotal {
    units: u64,
    rows: u64,
}

impl RowsAbove {
    pub(super) fn add_row(&mut self, name: String, quantity: Option<Quantity>) {
        self.name = name;
        if let Some(units @ 1..) = quantity.map(Quantity::get) {
            for total in [&mut self.all, &mut self.group] {
                total.units = total.units.saturating_add(units);
                total.rows += 1;
            }
        }
    }

    pub(super) fn end_group(&mut self) {
        self.name.clear();
        self.group = RunningTotal::default();
    }

    /// Whether a row whose SKU cell has this text may be their total: `C Total` below `C`, or a
    /// word like `Total` next to their sum.
    pub(super) fn may_be_summed_up_by(&self, sku: &str, quantity: Option<Quantity>) -> bool {
        let (label_after, label_before) =
            (sku.strip_prefix(&self.name), sku.strip_suffix(&self.name));
        let is_label = |rest: &str| {
            let word = rest.trim().to_lowercase();
            rest.contains(' ') && (is_totals_label(&word) || TOTAL_WORDS.contains(&&*word))
        };
        label_after.into_iter().chain(label_before).any(is_label)
            || (self.add_up_to(quantity) && has_total_word(sku))
    }

    /// Whether this quantity is the sum of at least two rows.
    fn add_up_to(&self, quantity: Option<Quantity>) -> bool {
        let is_it = |total: &RunningTotal| {
            total.rows > 1 && quantity.map(Quantity::get) == Some(total.units)
        };
        [self.all, self.group].iter().any(is_it)
    }
}

/// How many cells of a row suggest that it is a subtotal. The counts mean something only next to
/// those of the record's other rows, because a brand may be called `Total`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct SubtotalHints {
    /// Cells like `Total`.
    pub(crate) labels: u8,
    /// Cells like `Total`, `Zwischensumme` and `Somerset`.
    pub(crate) words: u8,
    pub(crate) empty_cells: u8,
}

impl SubtotalHints {
    pub(super) fn of(cells: &[&str]) -> Self {
        let count = |is_hint: fn(&str) -> bool| {
            let hints = cells.iter().filter(|cell| is_hint(cell));
            u8::try_from(hints.count()).unwrap_or(u8::MAX)
        };
        Self {
            labels: count(is_totals_label),
            words: count(has_total_word),
            empty_cells: count(str::is_empty),
        }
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
    above: &RowsAbove,
) -> bool {
    let is_no_title = |cell: &&str| has_total_word(cell) || !cell.contains(char::is_alphabetic);
    cells.iter().any(|cell| is_totals_label(cell))
        || (above.add_up_to(quantity) && cells.iter().all(is_no_title))
}
