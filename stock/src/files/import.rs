//! Applies the rows of a file to the inventory.
//!
//! An import makes two passes over the file, and in both, `batches` looks up the rows in the
//! inventory. The first pass, `survey`, finds what no single row can show: invalid rows further
//! down, repeated rows (`repeats`, `subtotals`), `incomplete` records, similar SKUs (`lookalikes`)
//! and records that are absent from the file. The second pass, [`Import`], builds a `plan` for each
//! row and adds `warnings`, and then `writer` applies the plans. Later batches disregard these
//! `own_changes`. Absent records are handled last. In a `delivery`, each plan adds its units. The
//! `control_total` sums up what the import reads and changes.

mod batches;
mod claims;
mod control_total;
mod damaged_skus;
mod delivery;
mod incomplete;
mod lookalikes;
mod own_changes;
mod plan;
mod repeats;
mod subtotals;
mod survey;
#[cfg(test)]
mod tests;
mod warnings;
mod writer;

use std::slice::Chunks;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use self::batches::{BatchReader, ResolvedRow};
pub(crate) use self::control_total::ControlTotal;
use self::control_total::listed_units;
use self::delivery::BookedUnits;
pub(crate) use self::plan::RowOutcome;
use self::repeats::{RowRelation, contradiction_problem, unsummable_problem};
use self::subtotals::{SUBTOTAL_ERROR, subtotal_problem};
pub(crate) use self::survey::FirstPassFindings;
use super::error::{RowProblem, WarningTopic};
use super::read::columns::ColumnRole;
use super::read::file::StockFile;
use super::read::options::Absent;
use super::read::rows::RowEntry;
use super::read::sums::TOTALS_ROW_WARNING;
use crate::domain::operation::StockKey;
use crate::domain::request::MAX_CHANGES;
use crate::inventory::{Error, Inventory};

/// How many rows may read the log of their record at once.
const MAX_CONCURRENT_LOG_READS: usize = 8;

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
    pub(crate) warnings: Vec<RowProblem>,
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
        let absent: &[StockKey] = match (file.options.absent, survey.unreadable) {
            (Absent::Zero, None) => &survey.stock.absent,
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
            warnings: Vec::new(),
            last_line: self.last_line,
            listed_units: 0,
        }))
    }

    /// Applies the planned changes, and marks the rows that the database rejects as refused. If
    /// this fails, some of the changes may already have been applied.
    pub(crate) async fn apply(&mut self, report: &mut BatchReport) -> anyhow::Result<()> {
        let shortages =
            writer::apply_outcomes(self.inventory, self.file, &mut report.outcomes).await?;
        report.warnings.extend(shortages);
        for plan in report.outcomes.iter().filter_map(RowOutcome::plan) {
            plan.record_in(&mut self.batches.own_changes);
        }
        Ok(())
    }

    async fn plan_rows(
        &self,
        mut entries: Vec<RowEntry<ResolvedRow>>,
    ) -> Result<BatchReport, Error> {
        let mut warnings = Vec::new();
        for entry in &mut entries {
            self.apply_product_of_other_rows(entry);
            warnings.append(&mut entry.warnings);
            warnings.extend(self.similar_row_warning(entry));
            warnings.extend(self.doubtful_row_warning(entry));
            warnings.extend(warnings::second_product_warning(entry, self.file));
        }
        let booked = self.read_already_booked_units(&entries).await?;
        let rows = Vec::from_iter(entries.into_iter().map(|entry| self.check_row(entry)));
        let units_of = |row: &CheckedRow| match row {
            CheckedRow::Valid(resolved) => listed_units(resolved),
            CheckedRow::Skipped(_) => 0,
        };
        let listed_units = rows.iter().map(units_of).sum();
        let outcomes = stream::iter(rows).map(|row| self.plan_row(row, &booked));
        let outcomes: Vec<_> = outcomes
            .buffered(MAX_CONCURRENT_LOG_READS)
            .try_collect()
            .await?;
        let row_warnings = warnings::for_rows(self.inventory, self.file, self.survey, &outcomes);
        warnings.extend(row_warnings.await?);
        warnings.sort_by_key(|warning| warning.line);
        Ok(BatchReport {
            outcomes,
            warnings,
            last_line: self.last_line,
            listed_units,
        })
    }

    async fn read_already_booked_units(
        &self,
        entries: &[RowEntry<ResolvedRow>],
    ) -> Result<BookedUnits, Error> {
        let Some(delivery) = &self.file.options.add else {
            return Ok(BookedUnits::default());
        };
        let keys = entries
            .iter()
            .filter_map(|entry| Some(entry.valid_row()?.record?.key));
        BookedUnits::read(self.inventory, delivery, keys).await
    }

    fn check_row(&self, entry: RowEntry<ResolvedRow>) -> CheckedRow {
        let columns = self.file.columns();
        let mut resolved = match entry.content {
            Ok(Some(resolved)) => resolved,
            Ok(None) => return CheckedRow::Skipped(RowOutcome::Blank),
            Err(problem) => return CheckedRow::Skipped(RowOutcome::Invalid(problem)),
        };
        if let Err(problem) = self.survey.incomplete.check(&resolved, self.file) {
            return CheckedRow::Skipped(RowOutcome::Invalid(problem));
        }
        let checked = match self.survey.repeats.relations.get(&entry.line) {
            Some(RowRelation::Repeat | RowRelation::Similar { .. }) => {
                return CheckedRow::Skipped(RowOutcome::Repeated);
            }
            Some(&RowRelation::Contradiction { other, role }) => {
                Err(contradiction_problem(&resolved.row, other, role, self.file))
            }
            Some(&RowRelation::Unsummable { line }) => {
                Err(unsummable_problem(&resolved.row, line, columns))
            }
            Some(&RowRelation::Subtotal { label }) => Err(subtotal_problem(
                &resolved.row,
                Some(label),
                columns,
                SUBTOTAL_ERROR,
            )),
            Some(RowRelation::Total(units)) => units.overwrite_units_of(&mut resolved.row, columns),
            None => Ok(()),
        };
        if let Err(problem) = checked {
            return CheckedRow::Skipped(RowOutcome::Invalid(problem));
        }
        if let Some(units) = self.survey.repeats.held_back.get(&entry.line) {
            resolved.row.held_back.clone_from(units);
        }
        CheckedRow::Valid(Box::new(resolved))
    }

    async fn plan_row(&self, row: CheckedRow, booked: &BookedUnits) -> Result<RowOutcome, Error> {
        let mut resolved = match row {
            CheckedRow::Valid(resolved) => *resolved,
            CheckedRow::Skipped(outcome) => return Ok(outcome),
        };
        if let Some(delivery) = &self.file.options.add {
            return Ok(booked.decide(resolved, delivery, self.file.columns()));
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
        plan::decide_row_outcome(self.inventory, self.file, resolved).await
    }

    /// Gives a row the product that the file has for its variant, or notes that the two differ.
    fn apply_product_of_other_rows(&self, entry: &mut RowEntry<ResolvedRow>) {
        if let Ok(Some(resolved)) = &mut entry.content
            && let Some(&product_id) = self.survey.repeats.products.get(&entry.line)
        {
            match resolved.row.product_id {
                None => resolved.row.product_id = Some(product_id),
                Some(_) => resolved.other_product = Some(product_id),
            }
        }
    }

    /// Warns about a row that is counted although it may be a subtotal.
    fn doubtful_row_warning(&self, entry: &RowEntry<ResolvedRow>) -> Option<RowProblem> {
        let (row, columns) = (&entry.valid_row()?.row, self.file.columns());
        let label = *self.survey.repeats.doubtful.get(&entry.line)?;
        Some(subtotal_problem(row, label, columns, TOTALS_ROW_WARNING))
    }

    /// Warns about a row that is treated as a duplicate but may list additional units, for example
    /// from another shelf.
    fn similar_row_warning(&self, entry: &RowEntry<ResolvedRow>) -> Option<RowProblem> {
        let RowRelation::Similar { first } = self.survey.repeats.relations.get(&entry.line)? else {
            return None;
        };
        let row = &entry.valid_row()?.row;
        let units = row.quantity.or(row.expected)?;
        let cause = format!(
            "line {first} also has {}, but differs in other cells, and the quantity counts only \
             once. {}",
            row.name,
            self.file.advice_for_repeated_skus()
        );
        let warning = row.problem_in_column(self.file.columns(), ColumnRole::Quantity, cause);
        (units.get() > 0).then(|| warning.with_topic(WarningTopic::SimilarRow))
    }
}
