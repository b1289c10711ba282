//! The signs of a totals row. None of them proves anything, because a brand may be called `Total`.

use super::source::is_illegible;

/// The labels that are a new SKU only with an apostrophe before them.
///
/// NOTE: the export escapes SKUs that match one of these labels, so adding a label would make
/// earlier exports invalid.
const RESERVED_LABELS: [&str; 7] = [
    "total",
    "totals",
    "subtotal",
    "grand total",
    "sum",
    "summe",
    "gesamt",
];

#[rustfmt::skip]
const WORDS_FOR_TOTALS: [&str; 30] = [
    "total", "totals", "subtotal", "sum", "result", "summe", "zwischensumme", "teilsumme",
    "gesamtsumme", "gesamt", "ergebnis", "teilergebnis", "gesamtergebnis", "somme", "suma",
    "totale", "subtotale", "totaal", "subtotaal", "razem", "celkem", "toplam", "итого", "итог",
    "сумма", "合計", "小計", "合计", "小计", "总计",
];

/// What a row that may be a total has in place of an item's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Label {
    /// A word for totals and nothing else, as in `Total:`.
    Alone,
    /// A SKU that contains such a word, as in `MUG Total`.
    InSku,
    /// Nothing, because the row has only numbers.
    Missing,
}

impl Label {
    pub(super) fn of_sku(cell: &str) -> Option<Self> {
        let word = WORDS_FOR_TOTALS[word_for_totals(cell)?];
        let is_alone = is_reserved_label(cell) || cell.trim_end_matches(':').to_lowercase() == word;
        Some(if is_alone { Self::Alone } else { Self::InSku })
    }
}

/// What can set a subtotal apart from its record's other rows, with the position of its column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Mark {
    Empty(usize),
    AnyWord(usize),
    /// A certain one of the [`WORDS_FOR_TOTALS`].
    Word(usize, usize),
}

impl Mark {
    pub(super) fn of_cell(position: usize, cell: &str) -> impl Iterator<Item = Self> + use<> {
        let empty = cell.is_empty().then_some(Self::Empty(position));
        let words =
            word_for_totals(cell).map(|word| [Self::AnyWord(position), Self::Word(position, word)]);
        let illegible = is_illegible(cell).then_some(Self::AnyWord(position));
        words.into_iter().flatten().chain(empty).chain(illegible)
    }
}

/// The index of the one of the [`WORDS_FOR_TOTALS`] with which a cell starts or ends, as in
/// `Sous-total` and `Summe Berlin`. An apostrophe marks the cell as a name.
pub(super) fn word_for_totals(cell: &str) -> Option<usize> {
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
        WORDS_FOR_TOTALS.iter().position(|known| *known == word)
    })
}

/// Whether a cell is one of the [`RESERVED_LABELS`].
pub(crate) fn is_reserved_label(cell: &str) -> bool {
    let text = cell.trim_end_matches(':');
    RESERVED_LABELS
        .iter()
        .any(|label| label.eq_ignore_ascii_case(text))
}
