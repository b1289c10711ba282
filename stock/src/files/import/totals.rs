//! Finds the rows that sum up others. Such a row has a word for totals, or an empty cell that the
//! other rows fill, and the numbers add up. A sum alone shows nothing, because a shelf can hold as
//! much as all others together.

use std::collections::{HashMap, HashSet};

use super::batches::ResolvedRow;
use super::objections::{Objection, Objections};
use crate::domain::sku::Sku;
use crate::files::read::rows::RowEntry;
use crate::files::read::totals::{Label, Mark, is_reserved_label};

/// One of the rows of a record or an item.
pub(super) struct Shelf<'a> {
    pub(super) line: u64,
    pub(super) units: i128,
    pub(super) marks: &'a [Mark],
}

/// Objects to the rows that share a mark and repeat the sum of the others, wherever they stand.
/// Each level of a pivot table has its own marks, and repeats that sum once.
pub(super) fn check_shelves(shelves: &[Shelf<'_>], to: &mut Objections) {
    let mut by_mark = HashMap::<_, Vec<_>>::new();
    for shelf in shelves {
        for mark in shelf.marks {
            by_mark.entry(mark).or_default().push(shelf);
        }
    }
    let all: i128 = shelves.iter().map(|shelf| shelf.units).sum();
    for marked in by_mark.into_values() {
        let together: i128 = marked.iter().map(|shelf| shelf.units).sum();
        let (rest, other_rows) = (all - together, shelves.len() - marked.len());
        let kinds: HashSet<_> = marked.iter().map(|shelf| shelf.marks).collect();
        // Each subtotal needs a row of its own to sum up.
        let adds_up = |levels: usize| {
            together == levels as i128 * rest && marked.len() <= levels * other_rows
        };
        if rest != 0 && (1..=kinds.len()).any(adds_up) {
            for shelf in marked {
                to.raise(shelf.line, Objection::Subtotal);
            }
        }
    }
}

/// Compares the rows that have a label instead of a stored SKU with the rows around them.
#[derive(Debug, Default)]
pub(super) struct TotalsCheck {
    /// All rows but the totals rows.
    all: RunningTotal,
    /// The rows since the last totals row.
    group: RunningTotal,
    /// The last rows, as long as they are about `item_sku`.
    item: RunningTotal,
    item_sku: Option<Sku>,
    /// The line, SKU and number of the last labelled row, which may stand above its item's rows.
    heading: Option<(u64, Sku, i64)>,
    /// The line of the last row with a number if it has only a label, and whether it has the sum.
    last: Option<(u64, bool)>,
}

#[derive(Debug, Clone, Copy, Default)]
struct RunningTotal {
    units: i128,
    rows: u64,
}

impl TotalsCheck {
    pub(super) fn add(&mut self, entry: &RowEntry<ResolvedRow>, to: &mut Objections) {
        let new_sku = entry
            .valid_row()
            .and_then(|resolved| resolved.new_sku.as_ref());
        let label = entry
            .label
            .filter(|_| entry.content.is_err() || new_sku.is_some());
        if label.is_some() && new_sku.is_some_and(|sku| is_reserved_label(sku.as_str())) {
            to.raise(entry.line, Objection::ReservedLabel);
        }
        let Some(number) = entry.number else {
            return;
        };
        let has_sum = self.all.rows > 0 && self.all.units == number.into();
        self.last = (label == Some(Label::Alone)).then_some((entry.line, has_sum));
        let sku = entry.name.as_ref().and_then(|name| name.sku.as_ref());
        let is_sum = |total: RunningTotal| total.rows > 1 && total.is(number);
        if label.is_some()
            && (is_sum(self.all) || is_sum(self.group) || self.sums_item(sku, number))
        {
            to.raise(entry.line, Objection::Subtotal);
            self.group = RunningTotal::default();
            return;
        }
        // A pivot table prints a SKU only in the first row of its item.
        if sku.is_some() && sku != self.item_sku.as_ref() {
            (self.item_sku, self.item) = (sku.cloned(), RunningTotal::default());
        }
        for total in [&mut self.all, &mut self.group, &mut self.item] {
            total.units += i128::from(number);
            total.rows += 1;
        }
        if let (Some(_), Some(sku)) = (label, new_sku) {
            self.heading = Some((entry.line, sku.clone(), number));
        } else if let Some((line, sku, number)) = &self.heading
            && self.sums_item(Some(sku), *number)
        {
            to.raise(*line, Objection::Subtotal);
        }
    }

    /// Returns the line of the last row if it is the total of the file, which is skipped.
    pub(super) fn into_closing_total(self, to: &mut Objections) -> Option<u64> {
        let (line, has_sum) = self.last?;
        if has_sum {
            to.to_rows.remove(&line);
        } else {
            to.raise(line, Objection::WrongTotal);
        }
        has_sum.then_some(line)
    }

    /// Whether a label such as `MUG Total` has the SKU and the sum of the current item.
    fn sums_item(&self, label: Option<&Sku>, number: i64) -> bool {
        let (Some(label), Some(item)) = (label, &self.item_sku) else {
            return false;
        };
        let (text, sku) = (label.as_str(), item.as_str());
        self.item.is(number) && text != sku && (text.starts_with(sku) || text.ends_with(sku))
    }
}

impl RunningTotal {
    fn is(self, number: i64) -> bool {
        number != 0 && self.units == number.into()
    }
}
