//! What `stock import` prints: results on standard output, problems and progress on standard error.
//!
//! Write errors are ignored, so that a closed pipe does not abort an import halfway through.

use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write as _};

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use super::messages::{PendingMessages, Severity};
use super::tally::{APPLIED_WORDS, PLANNED_WORDS, SummaryWords, Tally};
use crate::files::{
    Absent, BatchReport, ControlTotal, FirstPassFindings, RowOutcome, StockFile, Verdict, quoted,
    shell_argument_if_safe,
};
use crate::store::DatabaseUrl;

/// Listing more changes than this on a terminal would bury the problems.
const MAX_CHANGES_ON_TERMINAL: u64 = 20;

/// The output of one import.
#[derive(Debug)]
pub(super) struct Screen<'a> {
    file: &'a StockFile,
    /// Hidden unless standard error is a terminal.
    bar: ProgressBar,
    pub(super) tally: Tally,
    total: ControlTotal,
    /// Whether the import has skipped some lines, or has stopped early.
    pub(super) is_partial: bool,
    messages: PendingMessages,
    /// How many more changes may be listed.
    lines_left: u64,
}

impl<'a> Screen<'a> {
    pub(super) fn new(file: &'a StockFile, database: &DatabaseUrl) -> anyhow::Result<Self> {
        print_line(format_args!(
            "database: {database}\ncolumns: {}",
            file.columns()
        ));
        if let Some(unread) = file.columns().list_unread_columns() {
            print_line(format_args!("unread columns: {unread}"));
        }
        if let Some(warehouse) = file.assumed_warehouse() {
            print_line(format_args!("warehouse: {warehouse} for every row"));
        }
        let style = ProgressStyle::with_template("{msg:9} {wide_bar} {percent:>3} %, {eta} left")?;
        let bar = ProgressBar::new(file.source().length()).with_style(style);
        let is_terminal = io::stdout().is_terminal();
        Ok(Self {
            file,
            bar: bar
                .with_message("checking")
                .with_finish(ProgressFinish::AndClear),
            tally: Tally::default(),
            total: ControlTotal::default(),
            is_partial: false,
            messages: PendingMessages::default(),
            lines_left: if is_terminal {
                MAX_CHANGES_ON_TERMINAL
            } else {
                u64::MAX
            },
        })
    }

    /// Resets the progress bar for the next pass over the file.
    pub(super) fn reset_progress_for_pass(&self, pass: &'static str) {
        self.bar.reset();
        self.bar.set_message(pass);
    }

    pub(super) fn update_progress(&self) {
        self.bar.set_position(self.file.source().position());
    }

    /// Counts the rows of a batch, and collects their problems.
    pub(super) fn record_batch(&mut self, report: &BatchReport) {
        for outcome in &report.outcomes {
            self.tally.add(outcome);
            match outcome {
                RowOutcome::Invalid(problem) => self.messages.add(Severity::Invalid, problem),
                RowOutcome::Refused(problem) => self.messages.add(Severity::Refused, problem),
                RowOutcome::Changed(plan) => {
                    if let Some(warning) = plan.shortage_warning(self.file.columns()) {
                        self.messages.add(Severity::Warning, &warning);
                    }
                }
                _ => {}
            }
        }
        self.total += report.control_total();
        for message in self.messages.take_small_if_too_many() {
            self.bar.suspend(|| eprint_line(message));
        }
        self.update_progress();
    }

    pub(super) fn list_changes(&mut self, report: &BatchReport) {
        let mut lines = Vec::new();
        for outcome in &report.outcomes {
            let change: &dyn Display = match outcome {
                RowOutcome::Changed(plan) => plan,
                RowOutcome::Removed(removal) => removal,
                _ => continue,
            };
            if self.lines_left > 0 {
                lines.push(change.to_string());
                self.lines_left -= 1;
            }
        }
        if !lines.is_empty() {
            self.bar.suspend(|| print_line(lines.join("\n")));
        }
    }

    pub(super) fn print_applied_summary(&mut self, survey: &FirstPassFindings) {
        self.finish(survey);
        self.print_summary(APPLIED_WORDS, true);
    }

    /// `is_allowed` is false if the first pass keeps the file from being applied.
    pub(super) fn print_planned_summary(&mut self, survey: &FirstPassFindings, is_allowed: bool) {
        self.finish(survey);
        if self.lines_left == 0 && self.tally.change_count() > MAX_CHANGES_ON_TERMINAL {
            print_line(
                "… and more changes; to list them all, redirect the output to a file or a pipe",
            );
        }
        self.print_summary(PLANNED_WORDS, is_allowed);
        if survey.verdict == Verdict::DoubtfulFile {
            print_line("nothing is applied: the whole file is in doubt");
        } else if !is_allowed && self.tally.change_count() == 0 {
            print_line("nothing is applied: correct the invalid rows");
        } else if !is_allowed {
            print_line("nothing is applied: correct the invalid rows, or add --skip-invalid");
        } else if self.tally.change_count() > 0 {
            print_line("nothing is applied without --apply");
        }
    }

    fn print_summary(&self, words: SummaryWords, is_allowed: bool) {
        print_line(match self.file.options.add {
            Some(_) => self.tally.delivery_summary(words),
            None => self.tally.stock_count_summary(words),
        });
        let ControlTotal {
            listed,
            added,
            removed,
        } = self.total;
        let noun = if listed == 1 { "unit" } else { "units" };
        let part = if self.is_partial { "this part of " } else { "" };
        let rows = if self.tally.has_invalid_rows() {
            "the valid rows of "
        } else {
            ""
        };
        print_line(if is_allowed {
            format!(
                "control total: {listed} {noun} in {rows}{part}the file; the import adds {added} \
                 and removes {removed}"
            )
        } else {
            format!("control total: {listed} {noun} in the valid rows; the import changes nothing")
        });
    }

    /// Clears the progress bar, then prints the pending messages and those about the file as a
    /// whole.
    fn finish(&mut self, survey: &FirstPassFindings) {
        self.bar.finish_and_clear();
        self.messages.take_all().into_iter().for_each(eprint_line);
        if let Some(advice) = warehouse_advice(survey) {
            eprint_line(advice);
        }
        for doubt in survey.doubts_about_file() {
            eprint_line(format_args!("invalid: {doubt}"));
        }
        if self.tally.has_only_blank_rows() {
            eprint_line(
                "warning: no row has a quantity; to read another column, use --column \
                 quantity=HEADER",
            );
        }
        self.report_absent_records(survey);
    }

    fn report_absent_records(&self, survey: &FirstPassFindings) {
        let Some(first) = &survey.absent.first else {
            return;
        };
        let records = match survey.absent.keys.len() {
            1 => format!("1 record with available units is not in the file: {first}"),
            count => {
                format!("{count} records with available units are not in the file, such as {first}")
            }
        };
        if self.file.options.absent == Absent::Keep && self.file.columns().has_quantity() {
            print_line(format_args!("{records}. --absent zero removes these units"));
        } else if let Some(line) = survey.line_blocking_removals {
            eprint_line(format_args!(
                "refused: {records}. But line {line} leaves open whether the list is complete, \
                 so --absent zero removes nothing"
            ));
        }
    }
}

/// Suggests `--warehouse` flags for the warehouse names in the file. Returns `None` if every
/// warehouse already has a number.
fn warehouse_advice(survey: &FirstPassFindings) -> Option<String> {
    let first = survey.seen.unnumbered.first()?;
    let names: Vec<_> = survey
        .seen
        .unnumbered
        .iter()
        .map(|name| quoted(name))
        .collect();
    let advice = if survey.stored_warehouses.is_empty() {
        format!("Add {}", suggested_warehouse_flags(survey))
    } else {
        // List the existing warehouses, and let the user choose the numbers. A guessed number could
        // overwrite the stock of another warehouse, or put the same units on sale twice.
        let stored = survey.stored_warehouses.iter();
        let stored: Vec<_> = stored.map(ToString::to_string).collect();
        format!(
            "The database has records in warehouse {}. Give each location its existing number, or \
             an unused number if it is new, as in {}",
            stored.join(", "),
            warehouse_flag(first, "NUMBER")
        )
    };
    Some(format!(
        "these warehouses need a number: {}. Orders use warehouse 0 by default. {advice}",
        names.join(", ")
    ))
}

/// Gives each name the smallest number that the file does not use yet.
fn suggested_warehouse_flags(survey: &FirstPassFindings) -> String {
    let is_free = |number: &u64| survey.seen.warehouses.iter().all(|id| id.get() != *number);
    let numbered = survey.seen.unnumbered.iter().zip((0..).filter(is_free));
    let flags = numbered.map(|(name, number)| warehouse_flag(name, &number.to_string()));
    flags.collect::<Vec<_>>().join(" ")
}

fn warehouse_flag(name: &str, number: &str) -> String {
    let value = shell_argument_if_safe(&format!("{name}={number}"))
        .unwrap_or_else(|| format!("NAME={number}"));
    format!("--warehouse {value}")
}

fn print_line(line: impl Display) {
    let _ = writeln!(io::stdout(), "{line}");
}

/// Prints the line with a single write, because standard error is unbuffered.
fn eprint_line(line: impl Display) {
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}
