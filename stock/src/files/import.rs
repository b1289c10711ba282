//! The second pass of an import: it gives each row its outcome, one batch at a time.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::batches::{Batches, Found};
use super::columns::{Columns, Role};
use super::error::Problem;
use super::plan::{self, Outcome};
use super::repeats::{Verdict, contradiction};
use super::rows::{Entry, StockFile};
use super::survey::Survey;
use super::writer;
use crate::inventory::{Error, Inventory};

/// How many rows may read the log of their record at once.
const AT_ONCE: usize = 8;

/// Spreadsheets keep so many digits of a number, and replace the others by zeros.
const KEPT_DIGITS: usize = 15;

/// An import in progress.
#[derive(Debug)]
pub(crate) struct Import<'a> {
    inventory: &'a Inventory,
    columns: &'a Columns,
    survey: &'a Survey,
    batches: Batches<'a>,
}

/// The outcomes of a batch, in the order of its rows.
#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) warnings: Vec<Problem>,
    /// The line in which the last row begins.
    pub(crate) last_line: u64,
}

impl<'a> Import<'a> {
    pub(crate) fn new(
        inventory: &'a Inventory,
        file: &'a StockFile,
        survey: &'a Survey,
    ) -> anyhow::Result<Self> {
        Ok(Self {
            inventory,
            columns: file.columns(),
            survey,
            batches: Batches::new(inventory, file)?,
        })
    }

    /// Says what the next batch would change. `None` at the end of the file.
    pub(crate) async fn plan(&mut self) -> anyhow::Result<Option<Report>> {
        let entries = self.batches.next(self.survey.from_line).await?;
        let Some(last_line) = entries.last().map(|entry| entry.line) else {
            return Ok(None);
        };
        let rows = entries.iter().filter_map(Entry::row);
        let warnings = rows.filter_map(|found| self.warning(found)).collect();
        let outcomes = stream::iter(entries).map(|entry| self.outcome(entry));
        Ok(Some(Report {
            outcomes: outcomes.buffered(AT_ONCE).try_collect().await?,
            warnings,
            last_line,
        }))
    }

    /// Makes the changes of a report, and corrects it for rows that the database refuses. After an
    /// error, some of the changes may have been made.
    pub(crate) async fn apply(&self, report: &mut Report) -> anyhow::Result<()> {
        writer::write(self.inventory, self.columns, &mut report.outcomes).await
    }

    async fn outcome(&self, entry: Entry<Found>) -> Result<Outcome, Error> {
        Ok(
            match (entry.content, self.survey.verdicts.get(&entry.line)) {
                (Err(problem), _) => Outcome::Invalid(problem),
                (Ok(None), _) => Outcome::Blank,
                (Ok(Some(_)), Some(Verdict::Repeat)) => Outcome::Repeated,
                (Ok(Some(found)), Some(&Verdict::Contradiction { other, role })) => {
                    Outcome::Invalid(contradiction(&found, other, role, self.columns))
                }
                (Ok(Some(found)), None) => {
                    plan::decide(self.inventory, self.columns, found).await?
                }
            },
        )
    }

    fn warning(&self, Found { row, record, .. }: &Found) -> Option<Problem> {
        if let Some(other) = self.survey.lookalikes.get(&row.line) {
            let cause = format!(
                "this new SKU differs from {other} only in case, leading zeros or invisible characters"
            );
            return Some(row.problem(self.columns, Role::Sku, cause));
        }
        let digits = row.variant_id.filter(|_| record.is_none())?.to_string();
        let lost = digits.get(KEPT_DIGITS..).filter(|lost| lost.len() > 1)?;
        let cause = "this new id ends with zeros, as if a spreadsheet had rounded it";
        let is_rounded = lost.bytes().all(|digit| digit == b'0');
        is_rounded.then(|| row.problem(self.columns, Role::VariantId, cause))
    }
}
