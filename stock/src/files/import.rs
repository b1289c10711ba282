//! Applies the rows of a file to the inventory.
//!
//! An import compares its file with the inventory twice, in batches that `batches` looks up. The
//! first pass, `survey`, finds what a row alone does not show: invalid rows further down,
//! `repeats`, `lookalikes` and `absent` records. The second pass, [`Import`], makes the `plan` of
//! each row and adds `warnings`, and `writer` applies the plans. Absent records come last. The
//! plans of a `delivery` add their units, unless their records are `incomplete`.

mod absent;
mod batches;
mod delivery;
mod incomplete;
mod lookalikes;
mod plan;
mod repeats;
mod survey;
mod warnings;
mod writer;

use std::slice::Chunks;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use self::batches::{Batches, Found};
use self::delivery::Booked;
pub(crate) use self::plan::Outcome;
use self::repeats::{Verdict, contradiction};
pub(crate) use self::survey::Survey;
use super::error::{Problem, Topic};
use super::read::columns::Role;
use super::read::file::StockFile;
use super::read::options::Absent;
use super::read::rows::Entry;
use crate::domain::operation::StockKey;
use crate::domain::request::MAX_CHANGES;
use crate::inventory::{Error, Inventory};

/// How many rows may read the log of their record at once.
const AT_ONCE: usize = 8;

/// An import in progress.
#[derive(Debug)]
pub(crate) struct Import<'a> {
    inventory: &'a Inventory,
    file: &'a StockFile,
    survey: &'a Survey,
    batches: Batches<'a>,
    /// The records whose available units are still to be removed.
    absent: Chunks<'a, StockKey>,
    last_line: u64,
}

/// The outcomes of a batch, in the order of its rows.
#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) warnings: Vec<Problem>,
    /// The line in which the last row so far begins.
    pub(crate) last_line: u64,
}

impl<'a> Import<'a> {
    pub(crate) fn new(
        inventory: &'a Inventory,
        file: &'a StockFile,
        survey: &'a Survey,
    ) -> anyhow::Result<Self> {
        let absent: &[StockKey] = match (file.options.absent, survey.unreadable) {
            (Absent::Zero, None) => &survey.stock.absent,
            _ => &[],
        };
        Ok(Self {
            inventory,
            file,
            survey,
            batches: Batches::new(inventory, file)?,
            absent: absent.chunks(MAX_CHANGES),
            last_line: survey.from_line.saturating_sub(1),
        })
    }

    /// Says what the next batch would change. `None` after the last one.
    pub(crate) async fn plan(&mut self) -> anyhow::Result<Option<Report>> {
        if let Some(batch) = self.batches.next(self.survey.from_line).await? {
            self.last_line = batch.entries.last().map_or(0, |entry| entry.line);
            return Ok(Some(self.plan_rows(batch.entries).await?));
        }
        let Some(keys) = self.absent.next() else {
            return Ok(None);
        };
        let removals = absent::removals(self.inventory, keys).await?;
        Ok(Some(Report {
            outcomes: removals.into_iter().map(Outcome::Removed).collect(),
            warnings: Vec::new(),
            last_line: self.last_line,
        }))
    }

    /// Makes the changes of a report, and corrects it for rows that the database rejects. After an
    /// error, some of the changes may have been made.
    pub(crate) async fn apply(&self, report: &mut Report) -> anyhow::Result<()> {
        let shortages = writer::write(self.inventory, self.file, &mut report.outcomes).await?;
        report.warnings.extend(shortages);
        Ok(())
    }

    async fn plan_rows(&self, mut entries: Vec<Entry<Found>>) -> Result<Report, Error> {
        let mut warnings = Vec::new();
        for entry in &mut entries {
            warnings.append(&mut entry.warnings);
            warnings.extend(self.similar_row(entry));
            warnings.extend(warnings::second_product(entry, self.file));
        }
        let booked = self.booked(&entries).await?;
        let outcomes = stream::iter(entries).map(|entry| self.outcome(entry, &booked));
        let outcomes: Vec<_> = outcomes.buffered(AT_ONCE).try_collect().await?;
        let columns = self.file.columns();
        let of_changes = warnings::of_changes(self.inventory, columns, self.survey, &outcomes);
        warnings.extend(of_changes.await?);
        warnings.sort_by_key(|warning| warning.line);
        Ok(Report {
            outcomes,
            warnings,
            last_line: self.last_line,
        })
    }

    async fn booked(&self, entries: &[Entry<Found>]) -> Result<Booked, Error> {
        let Some(delivery) = &self.file.options.add else {
            return Ok(Booked::default());
        };
        let keys = entries.iter().filter_map(|it| Some(it.row()?.record?.key));
        Booked::read(self.inventory, delivery, keys).await
    }

    async fn outcome(&self, entry: Entry<Found>, booked: &Booked) -> Result<Outcome, Error> {
        let columns = self.file.columns();
        let mut found = match entry.content {
            Ok(Some(found)) => found,
            Ok(None) => return Ok(Outcome::Blank),
            Err(problem) => return Ok(Outcome::Invalid(problem)),
        };
        if let Err(problem) = self.survey.incomplete.check(&found, columns) {
            return Ok(Outcome::Invalid(problem));
        }
        let checked = match self.survey.verdicts.get(&entry.line) {
            Some(Verdict::Repeat | Verdict::Similar { .. }) => return Ok(Outcome::Repeated),
            Some(&Verdict::Contradiction { other, role }) => {
                Err(contradiction(&found.row, other, role, self.file))
            }
            Some(Verdict::Total(units)) => units.give_to(&mut found.row, columns),
            None => Ok(()),
        };
        if let Err(problem) = checked {
            return Ok(Outcome::Invalid(problem));
        }
        if let Some(delivery) = &self.file.options.add {
            return Ok(booked.decide(found, delivery, columns));
        }
        if self.file.options.create_only && found.record.is_some() {
            if !self.file.options.regroup || found.other_product.is_none() {
                return Ok(Outcome::Existing);
            }
            // Drop the row's quantities, because with `--create-only` an existing record may only
            // move to another product.
            found.row.quantity = None;
            found.row.expected = None;
        }
        plan::decide(self.inventory, self.file, found).await
    }

    /// The warning for a row that may have further units of its record, such as those of another
    /// shelf.
    fn similar_row(&self, entry: &Entry<Found>) -> Option<Problem> {
        let Verdict::Similar { first } = self.survey.verdicts.get(&entry.line)? else {
            return None;
        };
        let row = &entry.row()?.row;
        let units = row.quantity.or(row.expected)?;
        let cause = format!(
            "line {first} also has {}, but differs in other cells, and the quantity counts only \
             once. {}",
            row.name,
            self.file.advice_for_repeats()
        );
        let warning = row.problem(self.file.columns(), Role::Quantity, cause);
        (units.get() > 0).then(|| warning.about(Topic::SimilarRow))
    }
}
