//! Applies the rows of a file to the inventory.
//!
//! An import makes two passes over the file, and in both, `batches` looks up the rows in the
//! inventory. The first pass, `survey`, runs every check: `held_back`, `totals`, `new_skus`,
//! `absent`, `again`, `repeats` and `incomplete`. Their `objections` decide whether the file may be
//! applied. The second pass, [`Import`], builds a `plan` for each row, and then `writer` applies
//! the plans. Later batches disregard these `own_changes`. Absent records are handled last. In a
//! `delivery`, each plan adds its units. The `control_total` sums up what the import reads and
//! changes.

mod absent;
mod again;
mod applied_counts;
mod batches;
mod claims;
mod control_total;
mod damaged_skus;
mod delivery;
mod held_back;
mod incomplete;
mod new_skus;
mod objections;
mod own_changes;
mod plan;
mod repeats;
mod survey;
#[cfg(test)]
mod tests;
mod totals;
mod writer;

use std::slice::Chunks;

use self::applied_counts::AppliedCounts;
use self::batches::{BatchReader, ResolvedRow};
pub(crate) use self::control_total::ControlTotal;
use self::control_total::listed_units;
pub(crate) use self::plan::RowOutcome;
use self::repeats::RowRelation;
pub(crate) use self::survey::{FirstPassFindings, Verdict};
use super::read::file::StockFile;
use super::read::options::Absent;
use super::read::rows::RowEntry;
use crate::domain::operation::StockKey;
use crate::domain::request::MAX_CHANGES;
use crate::inventory::{Error, Inventory};

/// An import in progress.
#[derive(Debug)]
pub(crate) struct Import<'a> {
    inventory: &'a Inventory,
    file: &'a StockFile,
    survey: &'a FirstPassFindings,
    batches: BatchReader<'a>,
    /// The records whose available units are still to be removed.
    absent: Chunks<'a, StockKey>,
    last_line: u64,
}

/// The outcomes of a batch, in the order of its rows.
#[derive(Debug)]
pub(crate) struct BatchReport {
    pub(crate) outcomes: Vec<RowOutcome>,
    /// The line number of the last row read so far.
    pub(crate) last_line: u64,
    listed_units: u128,
}

impl BatchReport {
    pub(crate) fn control_total(&self) -> ControlTotal {
        ControlTotal::of(self.listed_units, &self.outcomes)
    }
}

/// A row after its comparison with the file's other rows.
enum CheckedRow {
    /// The row represents all rows for its record, and has their units.
    Valid(Box<ResolvedRow>),
    Skipped(RowOutcome),
}

impl<'a> Import<'a> {
    pub(crate) fn new(
        inventory: &'a Inventory,
        file: &'a StockFile,
        survey: &'a FirstPassFindings,
    ) -> anyhow::Result<Self> {
        let absent: &[StockKey] = match (file.options.absent, survey.line_blocking_removals) {
            (Absent::Zero, None) => &survey.absent.keys,
            _ => &[],
        };
        Ok(Self {
            inventory,
            file,
            survey,
            batches: BatchReader::new(inventory, file)?,
            absent: absent.chunks(MAX_CHANGES),
            last_line: survey.from_line.saturating_sub(1),
        })
    }

    /// Plans the next batch without changing anything. Returns `None` when no batches are left.
    pub(crate) async fn plan_next_batch(&mut self) -> anyhow::Result<Option<BatchReport>> {
        if let Some(batch) = self.batches.next(self.survey.from_line).await? {
            self.last_line = batch.entries.last().map_or(0, |entry| entry.line);
            return Ok(Some(self.plan_rows(batch.entries).await?));
        }
        let Some(keys) = self.absent.next() else {
            return Ok(None);
        };
        let removals = plan::plan_removals(self.inventory, keys).await?;
        Ok(Some(BatchReport {
            outcomes: removals.into_iter().map(RowOutcome::Removed).collect(),
            last_line: self.last_line,
            listed_units: 0,
        }))
    }

    /// Applies the planned changes, and marks the rows that the database rejects as refused. If
    /// this fails, some of the changes may already have been applied.
    pub(crate) async fn apply(&mut self, report: &mut BatchReport) -> anyhow::Result<()> {
        writer::apply_outcomes(self.inventory, self.file, &mut report.outcomes).await?;
        for plan in report.outcomes.iter().filter_map(RowOutcome::plan) {
            plan.record_in(&mut self.batches.own_changes);
        }
        Ok(())
    }

    /// Remembers the list, once all its batches are applied.
    pub(crate) async fn finish(&self) -> Result<(), Error> {
        self.survey.list.note_as_applied(self.inventory).await
    }

    async fn plan_rows(&self, entries: Vec<RowEntry<ResolvedRow>>) -> Result<BatchReport, Error> {
        let rows = Vec::from_iter(entries.into_iter().map(|entry| self.check_row(entry)));
        let valid = Vec::from_iter(rows.iter().filter_map(|row| match row {
            CheckedRow::Valid(resolved) => Some(&**resolved),
            CheckedRow::Skipped(_) => None,
        }));
        let listed_units = valid.iter().copied().map(listed_units).sum();
        let counts = AppliedCounts::read(self.inventory.instance().store(), &valid).await?;
        let outcomes = rows.into_iter().map(|row| self.plan_row(row, &counts));
        Ok(BatchReport {
            outcomes: outcomes.collect::<Result<_, _>>()?,
            last_line: self.last_line,
            listed_units,
        })
    }

    fn check_row(&self, entry: RowEntry<ResolvedRow>) -> CheckedRow {
        let columns = self.file.columns();
        if self.survey.closing_total == Some(entry.line) {
            return CheckedRow::Skipped(RowOutcome::ClosingTotal);
        }
        let objection = self.survey.objection_to(&entry);
        if let Some(problem) = objection.and_then(|objection| objection.problem(&entry, columns)) {
            return CheckedRow::Skipped(RowOutcome::Invalid(problem));
        }
        let mut resolved = match entry.content {
            Ok(Some(resolved)) => resolved,
            Ok(None) => return CheckedRow::Skipped(RowOutcome::Blank),
            Err(problem) => return CheckedRow::Skipped(RowOutcome::Invalid(problem)),
        };
        let (row, repeats) = (&mut resolved.row, &self.survey.repeats);
        row.product_id = row.product_id.or(repeats.products.get(&row.line).copied());
        match repeats.relations.get(&row.line) {
            Some(RowRelation::Repeat) => return CheckedRow::Skipped(RowOutcome::Repeated),
            Some(RowRelation::Total(units)) => {
                (row.quantity, row.expected) = (units.quantity, units.expected);
            }
            None => {}
        }
        CheckedRow::Valid(Box::new(resolved))
    }

    fn plan_row(&self, row: CheckedRow, counts: &AppliedCounts) -> Result<RowOutcome, Error> {
        let mut resolved = match row {
            CheckedRow::Valid(resolved) => *resolved,
            CheckedRow::Skipped(outcome) => return Ok(outcome),
        };
        if let Some(delivery) = &self.file.options.add {
            return Ok(self
                .survey
                .booked
                .decide(resolved, delivery, self.file.columns()));
        }
        if self.file.options.create_only && resolved.record.is_some() {
            if !self.file.options.regroup || resolved.other_product.is_none() {
                return Ok(RowOutcome::Existing);
            }
            // Drop the row's quantities, because with `--create-only` an existing record may only
            // move to another product.
            resolved.row.quantity = None;
            resolved.row.expected = None;
        }
        if self.survey.list.would_bring_back_units(&resolved) {
            let ResolvedRow { row, .. } = resolved;
            let cause = "this list has been applied before, and units have left during the import";
            return Ok(RowOutcome::Refused(row.name.problem(
                row.line,
                self.file.columns(),
                cause,
            )));
        }
        plan::decide_row_outcome(counts, self.file, resolved)
    }
}
