//! The first pass of an import. It changes nothing, and finds every reason not to apply the file.

use super::absent::AbsentRecords;
use super::again::{List, RepeatedListCheck};
use super::batches::{BatchReader, Listing, ResolvedRow};
use super::delivery::BookedUnits;
use super::held_back::HeldBackCheck;
use super::incomplete::InvalidRows;
use super::new_skus::NewSkus;
use super::objections::{Objection, Objections};
use super::repeats::{RepeatFinder, Repeats};
use super::totals::TotalsCheck;
use crate::domain::operation::Id;
use crate::files::read::file::StockFile;
use crate::files::read::options::{Absent, Doubt};
use crate::files::read::reader::ReadSummary;
use crate::files::read::rows::RowEntry;
use crate::inventory::Inventory;

/// How many of the database's warehouses the advice for a warehouse without a number lists.
const MAX_LISTED_WAREHOUSES: u64 = 20;

/// Whether a file may be applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Sound,
    /// Only `--skip-invalid` applies the other rows.
    InvalidRows,
    DoubtfulFile,
}

/// The findings of the first pass, which can only be known after reading the whole file.
#[derive(Debug)]
pub(crate) struct FirstPassFindings {
    pub(crate) verdict: Verdict,
    pub(super) from_line: u64,
    pub(super) objections: Objections,
    pub(super) invalid: InvalidRows,
    pub(super) repeats: Repeats,
    /// The line of the total below all other rows.
    pub(super) closing_total: Option<u64>,
    pub(super) booked: BookedUnits,
    pub(super) list: List,
    pub(crate) absent: AbsentRecords,
    /// The first line that keeps `--absent zero` from removing units, because it may be meant for
    /// one of the absent records.
    pub(crate) line_blocking_removals: Option<u64>,
    /// The first warehouses that have records. Only read if the file has one without a number.
    pub(crate) stored_warehouses: Vec<Id>,
    pub(crate) seen: ReadSummary,
}

/// The checks that look at one row after another.
#[derive(Default)]
struct RowChecks {
    held_back: HeldBackCheck,
    totals: [TotalsCheck; 2],
    new_skus: NewSkus,
    again: RepeatedListCheck,
    repeats: RepeatFinder,
    invalid: InvalidRows,
}

impl RowChecks {
    fn add(&mut self, entry: &RowEntry<ResolvedRow>, file: &StockFile, to: &mut Objections) {
        for (column, number) in self.totals.iter_mut().zip(entry.numbers) {
            column.add(entry, number, to);
        }
        self.invalid.note_row(entry, file);
        if let Some(resolved) = entry.valid_row() {
            self.held_back.add(resolved, file, to);
            self.new_skus.add(resolved, to);
            self.again.add(resolved, &file.options);
            self.repeats.add(resolved, entry.cells_hash, file);
        }
    }
}

impl FirstPassFindings {
    /// Reads the whole file, and calls `progress` after each batch.
    ///
    /// Rows before `from_line` count too: a row that repeats one of them must not be applied again.
    pub(crate) async fn run(
        inventory: &Inventory,
        file: &StockFile,
        from_line: u64,
        progress: impl Fn(),
    ) -> anyhow::Result<Self> {
        let options = &file.options;
        let mut batches = BatchReader::new(inventory, file)?;
        // A delivery does not list the stock of a warehouse, so no record is absent from it.
        batches.listing = options.add.is_none().then(Listing::default);
        let mut booked = BookedUnits::read(inventory, options).await?;
        let (mut checks, mut objections) = (RowChecks::default(), Objections::new(options));
        let mut invalid_lines = Vec::new();
        while let Some(mut batch) = batches.next(0).await? {
            for entry in &batch.entries {
                checks.add(entry, file, &mut objections);
                booked.note_row(entry);
                if entry.content.is_err() && entry.line >= from_line {
                    invalid_lines.push(entry.line);
                }
            }
            let targets = &mut batch.invalid_targets;
            targets.retain(|target| target.line >= from_line || options.sums_repeated_rows());
            checks.invalid.add(targets);
            checks.repeats.add_gaps(&batch.uncounted_targets);
            progress();
        }
        let (seen, mut listing) = (batches.rows.seen, batches.listing.unwrap_or_default());
        let repeats = checks.repeats.compare(file, &mut objections);
        booked.check_other_warehouses(&seen.warehouses, &mut objections);
        let store = inventory.instance().store();
        checks
            .new_skus
            .compare_with_stored_skus(store, &mut objections)
            .await?;
        let absent = AbsentRecords::find(inventory, &mut listing, options).await?;
        let mut stored_warehouses = Vec::new();
        if !seen.unnumbered.is_empty() {
            stored_warehouses = store.first_warehouses(MAX_LISTED_WAREHOUSES).await?;
        }
        let closing_total = TotalsCheck::closing_total(&checks.totals, &mut objections);
        checks
            .invalid
            .check_continued_rows(closing_total, &mut objections);
        if let Some(line) = seen.cut_off.filter(|line| Some(*line) != closing_total) {
            let cause = format!(
                "the file may be cut off, because its last row, in line {line}, is incomplete; \
                 download or export it again"
            );
            objections.raise_for_file(Doubt::ShortRows, &cause);
        }
        let mut line_blocking_removals = None;
        if options.absent == Absent::Zero {
            absent.check(file, &listing, &seen.warehouses, &mut objections);
            let unclear = objections.lines_with_doubtful_sku().chain(seen.unreadable);
            line_blocking_removals = unclear.min().filter(|_| !absent.keys.is_empty());
        }
        checks.repeats.extend_to_whole_records(&mut objections);
        let list = checks.again.into_list(inventory, &mut objections).await?;
        objections.to_rows.retain(|line, _| *line >= from_line);
        let has_invalid_rows = invalid_lines
            .iter()
            .any(|line| Some(*line) != closing_total)
            || !objections.to_rows.is_empty()
            || line_blocking_removals.is_some();
        let verdict = if objections.concern_whole_file() {
            Verdict::DoubtfulFile
        } else if has_invalid_rows {
            Verdict::InvalidRows
        } else {
            Verdict::Sound
        };
        Ok(Self {
            verdict,
            from_line,
            objections,
            invalid: checks.invalid,
            repeats,
            closing_total,
            booked,
            list,
            absent,
            line_blocking_removals,
            stored_warehouses,
            seen,
        })
    }

    /// The messages about the file as a whole.
    pub(crate) fn doubts_about_file(&self) -> &[String] {
        &self.objections.to_file
    }

    pub(super) fn objection_to(&self, entry: &RowEntry<ResolvedRow>) -> Option<Objection> {
        let own = self.objections.to_rows.get(&entry.line).cloned();
        let own = own.filter(|own| entry.content.is_ok() || own.concerns_whole_file());
        own.or_else(|| self.invalid.objection_to(entry.valid_row()?))
    }
}
