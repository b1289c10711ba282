//! Finds the subtotals among the rows of one record, wherever they stand.
//!
//! A sum alone shows nothing, because a shelf can hold as much as all others together. Neither does
//! a label, which may be a supplier's name, nor one record with both. A label marks subtotals if it
//! comes with the sum in at least half of the records that have it. All its rows then count as
//! subtotals, even where a recount has changed the sum. If all rows of a record have the label, the
//! record counts against it, because a subtotal needs other rows to sum up.

use std::collections::{HashMap, HashSet};

use super::claims::LineClaim;
use crate::files::error::RowProblem;
use crate::files::read::columns::Columns;
use crate::files::read::rows::{Row, SignedUnits};
use crate::files::read::sums::Label;

pub(super) const SUBTOTAL_ERROR: &str = "the row looks like a totals row for this item; if so, \
    delete all such rows, or skip them with --skip-invalid";

const NAME_ADVICE: &str = "If this value is really a name, put an apostrophe before it";

/// What one row contributes to the sum of its record.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Part {
    /// `None` if a negative number cannot be read exactly.
    pub(super) units: Option<SignedUnits>,
    pub(super) empty_cells: usize,
}

type PartClaim = LineClaim<Part>;

/// The labels of a file whose rows are added up.
#[derive(Debug, Default)]
pub(super) struct SubtotalFinder {
    /// By line number, for the rows that have any.
    labels: HashMap<u64, Vec<Label>>,
    /// For each label, the records in which it comes with the sum, less those in which it does
    /// not.
    votes: HashMap<Label, i64>,
}

impl SubtotalFinder {
    pub(super) fn add_labels(&mut self, row: &Row) {
        for (label, _) in &row.subtotal_hints.labels {
            self.labels.entry(row.line).or_default().push(*label);
        }
    }

    /// Lets one record vote on its labels. It abstains if their rows have no units, or a multiple
    /// of the sum, because that is as likely for a name as for a subtotal.
    pub(super) fn count_votes(&mut self, parts: &[PartClaim]) {
        let labelled = self.labelled_rows(parts);
        let shared = self.shared_labels(parts);
        let labels = labelled.iter().flat_map(|part| self.labels_of(part));
        let labels: HashSet<_> = labels
            .filter(|label| !shared.contains(label))
            .copied()
            .collect();
        let (all, together) = (sum(parts), sum(&labelled));
        if all != 0 {
            for label in shared {
                *self.votes.entry(label).or_default() -= 1;
            }
        }
        let rest = all - together;
        let has_sum = together == rest || labelled.iter().any(|part| units_of(part) == rest);
        for label in labels {
            // Compare this label's rows alone too, because another label may be a name.
            let rows = labelled
                .iter()
                .filter(|part| self.labels_of(part).contains(&label));
            let own: i128 = rows.map(units_of).sum();
            if (has_sum && rest != 0) || (2 * own == all && own != 0) {
                *self.votes.entry(label).or_default() += 1;
            } else if own != 0 && !are_subtotals(&labelled, parts) {
                *self.votes.entry(label).or_default() -= 1;
            }
        }
    }

    /// The subtotals of one record, by line number, each with its label. All records must have
    /// voted.
    pub(super) fn subtotals(&self, parts: &[PartClaim]) -> HashMap<u64, Label> {
        let shared = self.shared_labels(parts);
        let marks_subtotals = |label: &&Label| {
            !shared.contains(label) && self.votes.get(label).is_some_and(|votes| *votes >= 0)
        };
        let with_label = |part: &PartClaim| {
            let label = self.labels_of(part).iter().find(marks_subtotals)?;
            Some((part.line, *label))
        };
        parts.iter().filter_map(with_label).collect()
    }

    /// The counted rows of one record that may be subtotals too, by line number, each with its
    /// label if it has one.
    pub(super) fn doubtful_rows(&self, parts: &[PartClaim]) -> Vec<(u64, Option<Label>)> {
        let mut sparse = rows_above_minimum(parts, |part| part.detail.empty_cells);
        // A single shelf has only one subtotal at each level of a table.
        let has_too_many = sparse.len() + 1 == parts.len() && level_count(&sparse) < sparse.len();
        if has_too_many || !are_subtotals(&sparse, parts) {
            // Some of these rows are shelves without a name, but one may still be the total.
            let all = sum(parts);
            sparse.retain(|part| 2 * units_of(part) == all);
        }
        let shared = self.shared_labels(parts);
        let with_label = |part: &PartClaim| {
            let mut labels = self.labels_of(part).iter().copied();
            (part.line, labels.find(|label| !shared.contains(label)))
        };
        let doubtful = [sparse, self.labelled_rows(parts)].concat();
        let with_units = doubtful.iter().filter(|part| units_of(part) != 0);
        with_units.map(with_label).collect()
    }

    fn labelled_rows(&self, parts: &[PartClaim]) -> Vec<PartClaim> {
        rows_above_minimum(parts, |part| self.labels_of(part).len())
    }

    /// The labels that all rows have, and that therefore show nothing.
    fn shared_labels(&self, parts: &[PartClaim]) -> Vec<Label> {
        let mut shared = self.labels_of(&parts[0]).to_vec();
        shared.retain(|label| {
            parts
                .iter()
                .all(|part| self.labels_of(part).contains(label))
        });
        shared
    }

    fn labels_of(&self, part: &PartClaim) -> &[Label] {
        self.labels.get(&part.line).map_or(&[], Vec::as_slice)
    }
}

/// Makes a message about a row that looks like a subtotal. It shows the cell with the `label`, or
/// else the row's SKU or id.
pub(super) fn subtotal_problem(
    row: &Row,
    label: Option<Label>,
    columns: &Columns,
    cause: &str,
) -> RowProblem {
    let mut labels = row.subtotal_hints.labels.iter();
    match labels.find(|(own, _)| Some(*own) == label) {
        Some((label, cell)) => {
            let cause = format_args!("{cause}. {NAME_ADVICE}");
            columns.cell_problem(row.line, Some(label.position), cell, cause)
        }
        None => row.problem_in_column(columns, row.name.identifying_role(), cause),
    }
}

/// The rows that have more of some hint than the row with the fewest.
fn rows_above_minimum(parts: &[PartClaim], count: impl Fn(&PartClaim) -> usize) -> Vec<PartClaim> {
    let fewest = parts.iter().map(&count).min().unwrap_or(0);
    let above = parts.iter().filter(|part| count(part) > fewest);
    above.copied().collect()
}

/// Whether these n `rows` together have 1 to n times the sum of the record's other rows. Each level
/// of a pivot table repeats that sum once.
fn are_subtotals(rows: &[PartClaim], record: &[PartClaim]) -> bool {
    let together = sum(rows);
    let rest = sum(record) - together;
    rest != 0
        && (1..)
            .take(rows.len())
            .any(|levels| together == levels * rest)
}

/// The number of levels in a table, which differ in how many cells they leave empty.
fn level_count(rows: &[PartClaim]) -> usize {
    let levels: HashSet<_> = rows.iter().map(|row| row.detail.empty_cells).collect();
    levels.len()
}

fn sum(parts: &[PartClaim]) -> i128 {
    parts.iter().map(units_of).sum()
}

fn units_of(part: &PartClaim) -> i128 {
    let units = part.detail.units;
    let units = units.and_then(|units| units.quantity.or(units.expected));
    units.map_or(0, i128::from)
}
