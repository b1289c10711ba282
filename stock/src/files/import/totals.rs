//! Finds the rows that sum up others. Such a row has a word for totals, or an empty cell that the
//! other rows fill, and the numbers add up. A sum alone shows nothing, because a shelf can hold as
//! much as all others together.

use std::collections::{HashMap, HashSet};

use super::batches::ResolvedRow;
use super::claims::LineClaim;
use super::objections::{Objection, Objections};
use crate::domain::sku::Sku;
use crate::files::read::rows::{RowEntry, SignedUnits};
use crate::files::read::totals::{Label, Mark, is_reserved_label};

/// What one row contributes to a sum.
#[derive(Debug, Clone, Default)]
pub(super) struct Part {
    /// `None` if a negative number cannot be read exactly.
    pub(super) units: Option<SignedUnits>,
    pub(super) marks: Vec<Mark>,
}

fn units_of(row: &LineClaim<Part>) -> i64 {
    let units = row.detail.units.unwrap_or_default();
    units.quantity.or(units.expected).unwrap_or(0)
}

/// Objects to the subtotals among the rows of a record or a variant.
pub(super) fn check_parts(rows: &[LineClaim<Part>], to: &mut Objections) {
    let mut by_mark = HashMap::<_, (RunningTotal, Vec<_>)>::new();
    let (mut all, mut above) = (RunningTotal::default(), RunningTotal::default());
    let mut marks_above = HashSet::<&Mark>::new();
    for row in rows {
        let (marks, units) = (&row.detail.marks, units_of(row));
        // A row may sum up only those since the last subtotal.
        let stands_out = marks.iter().any(|mark| !marks_above.contains(mark));
        if stands_out && above.rows > 1 && above.is(units) {
            to.raise(row.line, Objection::Subtotal);
            (above, marks_above) = Default::default();
        } else {
            above.add(units);
            marks_above.extend(marks);
        }
        all.add(units);
        for mark in marks {
            let (together, marked) = by_mark.entry(mark).or_default();
            together.add(units);
            marked.push(row);
        }
    }
    // Wherever they stand, the rows of one level of a pivot table have the same marks, and repeat
    // the sum of the others once. Each of them needs a row of its own to sum up.
    for (mark, (together, marked)) in by_mark {
        let rest = all.units - together.units;
        let Some(0) = together.units.checked_rem(rest) else {
            continue;
        };
        let levels = usize::try_from(together.units / rest).unwrap_or(0);
        let kinds: HashSet<_> = marked.iter().map(|row| &row.detail.marks).collect();
        // Two places often have as many units, so an empty cell needs a sum of several rows.
        let needed_rows = together.rows + usize::from(matches!(mark, Mark::Empty(_)));
        if levels <= kinds.len() && needed_rows <= levels * (all.rows - together.rows) {
            for row in marked {
                to.raise(row.line, Objection::Subtotal);
            }
        }
    }
}

/// Compares the rows that have a label instead of a stored SKU with the rows around them, in one
/// column.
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
    /// The line and number of the first row if it has a label, and so may be the total.
    first: Option<(u64, i64)>,
    /// The last row with a number, if it names no item.
    last: Option<LastRow>,
}

#[derive(Debug, Clone, Copy)]
struct LastRow {
    line: u64,
    has_word: bool,
    has_sum: bool,
}

#[derive(Debug, Clone, Copy, Default)]
struct RunningTotal {
    units: i128,
    rows: usize,
}

impl TotalsCheck {
    pub(super) fn add(
        &mut self,
        entry: &RowEntry<ResolvedRow>,
        number: Option<i64>,
        to: &mut Objections,
    ) {
        let new_sku = entry
            .valid_row()
            .and_then(|resolved| resolved.new_sku.as_ref());
        let label = entry
            .label
            .filter(|_| entry.content.is_err() || new_sku.is_some());
        let is_reserved = new_sku.is_some_and(|sku| is_reserved_label(sku.as_str()));
        if label.is_some() && is_reserved {
            to.raise(entry.line, Objection::ReservedLabel);
        }
        let Some(number) = number else {
            return;
        };
        let has_word = label == Some(Label::Alone);
        let is_bare = label == Some(Label::Missing) && self.all.rows > 1;
        self.last = (has_word || is_bare).then_some(LastRow {
            line: entry.line,
            has_word,
            has_sum: self.all.rows > 0 && self.all.units == number.into(),
        });
        let sku = entry.name.as_ref().and_then(|name| name.sku.as_ref());
        let is_sum = self.all.rows > 1 && (self.all.is(number) || self.group.is(number));
        if label.is_some() && (is_sum || self.sums_item(sku, number)) {
            // The import never applies an invalid or reserved row, so its units cannot count twice.
            if entry.content.is_ok() && !is_reserved {
                to.raise(entry.line, Objection::Subtotal);
            }
            self.group = RunningTotal::default();
            return;
        }
        // A pivot table prints a SKU only in the first row of its item.
        if sku.is_some() && sku != self.item_sku.as_ref() {
            (self.item_sku, self.item) = (sku.cloned(), RunningTotal::default());
        }
        for total in [&mut self.all, &mut self.group, &mut self.item] {
            total.add(number);
        }
        if let (Some(_), Some(sku)) = (label, new_sku) {
            self.heading = Some((entry.line, sku.clone(), number));
            self.first = self
                .first
                .or((self.all.rows == 1).then_some((entry.line, number)));
        } else if let Some((line, sku, number)) = &self.heading
            && self.sums_item(Some(sku), *number)
        {
            to.raise(*line, Objection::Subtotal);
        }
    }

    /// Returns the line of the total below all other rows, if it has the sum in all these columns.
    pub(super) fn closing_total(columns: &[Self], to: &mut Objections) -> Option<u64> {
        for Self { first, all, .. } in columns {
            if let Some((line, number)) = first.filter(|_| all.rows > 2)
                && all.is(number.saturating_mul(2))
            {
                to.raise(line, Objection::Subtotal);
            }
        }
        let lasts = columns.iter().filter_map(|column| column.last);
        let last = lasts.min_by_key(|last| last.has_sum)?;
        if last.has_sum {
            to.to_rows.remove(&last.line);
        } else if last.has_word {
            to.raise(last.line, Objection::WrongTotal);
        }
        last.has_sum.then_some(last.line)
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
    fn add(&mut self, number: i64) {
        self.units += i128::from(number);
        self.rows += 1;
    }

    fn is(self, number: i64) -> bool {
        number != 0 && self.units == number.into()
    }
}
