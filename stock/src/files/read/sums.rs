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
    /// The units of the rows that only a `totals_word` has kept out of `all`. They may be items.
    doubted_units: u64,
    /// The rows since the last totals row.
    group: RunningTotal,
    /// The last rows, as long as they have the same `name`.
    item: RunningTotal,
    /// The last SKU or id. A pivot table prints it only in the first row of its item.
    last_item: String,
    /// Those rows of `last_item` that have the `fewest_empty_cells`, and so are not its subtotals.
    shelves: RunningTotal,
    fewest_empty_cells: usize,
    /// The word that the file's totals rows add to a SKU, such as `Result`, once a row has shown
    /// it.
    pub(super) totals_word: Option<String>,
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
    pub(super) fn add_row(&mut self, name: String, quantity: Option<Quantity>, empty_cells: usize) {
        if name.is_empty() && quantity.is_none() {
            return;
        }
        let is_next_item = !name.is_empty() && name != self.last_item;
        if is_next_item {
            self.last_item.clone_from(&name);
        }
        if is_next_item || empty_cells < self.fewest_empty_cells {
            (self.fewest_empty_cells, self.shelves) = (empty_cells, RunningTotal::default());
        }
        if empty_cells == self.fewest_empty_cells {
            self.shelves.add(quantity.map_or(0, Quantity::get));
        }
        if name != self.name {
            (self.name, self.item) = (name, RunningTotal::default());
        }
        if let Some(units @ 1..) = quantity.map(Quantity::get) {
            for total in [&mut self.all, &mut self.group, &mut self.item] {
                total.add(units);
            }
        }
    }

    /// Notes a row for which [`word_of_item_total`](Self::word_of_item_total) has found this word.
    pub(super) fn add_item_total(&mut self, word: String, quantity: Option<Quantity>) {
        self.totals_word.get_or_insert(word);
        self.doubted_units = self
            .doubted_units
            .saturating_add(quantity.map_or(0, Quantity::get));
    }

    pub(super) fn end_group(&mut self) {
        self.name.clear();
        self.group = RunningTotal::default();
    }

    /// Whether this quantity is the sum of all rows, or of those since the last totals row.
    pub(super) fn add_up_to(&self, quantity: Option<Quantity>) -> bool {
        let with_doubted = RunningTotal {
            units: self.all.units.saturating_add(self.doubted_units),
            ..self.all
        };
        let totals = [self.all, with_doubted, self.group];
        totals
            .iter()
            .any(|total| total.is_sum_of_several_rows(quantity))
    }

    /// Whether this quantity is the sum of the item's rows directly above.
    pub(super) fn item_adds_up_to(&self, name: &str, quantity: Option<Quantity>) -> bool {
        name == self.name && self.item.is_sum_of_several_rows(quantity)
    }

    /// If a row has the sum of the item above, and that item's SKU plus a separate word, as in `MUG
    /// Result`, returns the word. A sum of one row or of no units counts only with the file's
    /// `totals_word`.
    pub(super) fn word_of_item_total<'a>(
        &self,
        sku: &'a str,
        quantity: Option<Quantity>,
    ) -> Option<&'a str> {
        let after = || sku.strip_prefix(&self.last_item)?.strip_prefix(' ');
        let before = || sku.strip_suffix(&self.last_item)?.strip_suffix(' ');
        let word = after().or_else(before)?;
        let units = quantity?.get();
        let is_known = self.totals_word.as_deref() == Some(word);
        let is_sum =
            |total: RunningTotal| total.units == units && (is_known || total.rows > 1 && units > 0);
        let is_word = word.contains(char::is_alphabetic);
        (is_word && (is_sum(self.item) || is_sum(self.shelves))).then_some(word)
    }

    /// Whether a row directly below a totals row has the sum of all rows, in a file that has a
    /// `totals_word`.
    pub(super) fn have_grand_total(&self, quantity: Option<Quantity>) -> bool {
        let is_below_totals_row = self.totals_word.is_some() && self.name.is_empty();
        is_below_totals_row && self.all.is_sum_of_several_rows(quantity)
    }
}

impl RunningTotal {
    fn add(&mut self, units: u64) {
        self.units = self.units.saturating_add(units);
        self.rows += 1;
    }

    fn is_sum_of_several_rows(self, quantity: Option<Quantity>) -> bool {
        self.rows > 1 && quantity.map(Quantity::get) == Some(self.units)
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
