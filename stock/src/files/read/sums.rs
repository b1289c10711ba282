//! Recognises totals rows: at the bottom of a list, below a group of rows, or among the rows of one
//! record.

use crate::domain::operation::Quantity;

pub(super) const TOTALS_ROW_ERROR: &str = "the row looks like a totals row; delete it, or skip it \
    with --skip-invalid. If its label is really a SKU, put an apostrophe before it";

pub(crate) const TOTALS_ROW_WARNING: &str =
    "the row may be a totals row, whose units would count twice; if so, delete all such rows";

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

/// Words that label a subtotal. Unlike [`TOTAL_WORDS`], they count only as whole words.
#[rustfmt::skip]
const SUBTOTAL_WORDS: [&str; 27] = [
    "total", "totals", "subtotal", "sum", "summe", "zwischensumme", "teilsumme", "gesamtsumme",
    "gesamt", "ergebnis", "teilergebnis", "gesamtergebnis", "somme", "suma", "totale",
    "subtotale", "totaal", "subtotaal", "razem", "celkem", "toplam", "итого", "合計", "小計", "合计", "小计", "总计",
];

/// What the rows above show about the next one.
#[derive(Debug, Default)]
pub(super) struct RowsAbove {
    /// All rows but the totals rows.
    all: RunningTotal,
    /// The rows since the last totals row.
    group: RunningTotal,
    /// The last rows, as long as they have the same `name`.
    item: RunningTotal,
    /// The last SKU or id. A pivot table prints it only in the first row of its item.
    last_item: String,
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
        if name.is_empty() && quantity.is_none() {
            return;
        }
        if !name.is_empty() {
            self.last_item.clone_from(&name);
        }
        if name != self.name {
            (self.name, self.item) = (name, RunningTotal::default());
        }
        let Some(units) = quantity.map(Quantity::get) else {
            return;
        };
        self.item.add(units);
        if units > 0 {
            self.all.add(units);
            self.group.add(units);
        }
    }

    pub(super) fn end_group(&mut self) {
        self.name.clear();
        self.group = RunningTotal::default();
    }

    /// Whether this quantity is the sum of all rows, or of those since the last totals row.
    pub(super) fn add_up_to(&self, quantity: Option<Quantity>) -> bool {
        self.all.is_sum_of_several_rows(quantity) || self.group.is_sum_of_several_rows(quantity)
    }

    /// Whether this quantity is the sum of the item's rows directly above.
    pub(super) fn item_adds_up_to(&self, name: &str, quantity: Option<Quantity>) -> bool {
        name == self.name && self.item.is_sum_of_several_rows(quantity)
    }

    /// Whether a row has the sum of the item above, and that item's SKU plus a separate word, as in
    /// `MUG Result`.
    pub(super) fn have_item_total(&self, sku: &str, quantity: Option<Quantity>) -> bool {
        let after = sku
            .strip_prefix(&self.last_item)
            .and_then(|rest| rest.strip_prefix(' '));
        let before = || sku.strip_suffix(&self.last_item)?.strip_suffix(' ');
        let has_word = after
            .or_else(before)
            .is_some_and(|word| word.contains(char::is_alphabetic));
        has_word && self.item.is_sum_of_several_rows(quantity)
    }
}

impl RunningTotal {
    fn add(&mut self, units: u64) {
        self.units = self.units.saturating_add(units);
        self.rows += 1;
    }

    fn is_sum_of_several_rows(self, quantity: Option<Quantity>) -> bool {
        self.rows > 1 && self.units > 0 && quantity.map(Quantity::get) == Some(self.units)
    }
}

/// One of the [`SUBTOTAL_WORDS`] in one column. It means something only when compared with the
/// record's other rows, because a brand may be called `Total`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Label {
    pub(crate) position: usize,
    word: &'static str,
}

impl Label {
    pub(super) fn in_cell(position: usize, cell: &str) -> Option<Self> {
        subtotal_word(cell).map(|word| Self { position, word })
    }
}

/// The cells of a row that suggest a subtotal.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SubtotalHints {
    /// Each label with the text of its cell.
    pub(crate) labels: Vec<(Label, String)>,
    pub(crate) empty_cells: usize,
}

pub(super) fn is_subtotal_label(cell: &str) -> bool {
    subtotal_word(cell).is_some()
}

/// The one of the [`SUBTOTAL_WORDS`] with which a cell starts or ends, as in `Sous-total` and
/// `Summe Berlin`. An apostrophe marks the cell as a name.
fn subtotal_word(cell: &str) -> Option<&'static str> {
    if cell.starts_with('\'') {
        return None;
    }
    // A digit belongs to a code such as `SUM27`, but separates the words of `小計1`, whose script
    // has no spaces.
    let mut words = cell
        .split(|c: char| !c.is_alphanumeric())
        .flat_map(|word| word.split(move |c: char| c.is_numeric() && !word.is_ascii()))
        .filter(|word| word.contains(char::is_alphabetic));
    let mut ends = words.next().into_iter().chain(words.next_back());
    ends.find_map(|word| {
        let word = word.to_lowercase();
        SUBTOTAL_WORDS.into_iter().find(|known| *known == word)
    })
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
