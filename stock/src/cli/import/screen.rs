//! What `stock import` prints: results on standard output, problems and progress on standard error.
//!
//! Errors of printing are ignored, so that a closed pipe does not end an import halfway.

use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write as _};

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use super::messages::{Kind, Messages};
use super::tally::{APPLIED, PLANNED, Tally, Tense};
use super::warehouses;
use crate::files::{Absent, Outcome, Report, StockFile, Survey};
use crate::store::DatabaseUrl;

/// How many changes are listed on a terminal, where more would hide the problems.
const LISTED_ON_TERMINAL: u64 = 20;

/// The output of one import.
#[derive(Debug)]
pub(super) struct Screen<'a> {
    file: &'a StockFile,
    /// Hidden unless standard error is a terminal.
    bar: ProgressBar,
    pub(super) tally: Tally,
    messages: Messages,
    absent: Absent,
    /// How many more changes may be listed.
    room: u64,
}

impl<'a> Screen<'a> {
    pub(super) fn new(
        file: &'a StockFile,
        database: &DatabaseUrl,
        absent: Absent,
    ) -> anyhow::Result<Self> {
        say(format_args!(
            "database: {database}\ncolumns: {}",
            file.columns()
        ));
        if let Some(unread) = file.columns().list_unread() {
            say(format_args!("unread columns: {unread}"));
        }
        if let Some(warehouse) = file.assumed_warehouse() {
            say(format_args!("warehouse: {warehouse} for every row"));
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
            messages: Messages::default(),
            absent,
            room: if is_terminal {
                LISTED_ON_TERMINAL
            } else {
                u64::MAX
            },
        })
    }

    /// Starts the bar again, for another pass.
    pub(super) fn begin(&self, pass: &'static str) {
        self.bar.reset();
        self.bar.set_message(pass);
    }

    pub(super) fn advance(&self) {
        self.bar.set_position(self.file.source().position());
    }

    pub(super) fn warn(&self, text: impl Display) {
        self.bar
            .suspend(|| complain(format_args!("warning: {text}")));
    }

    /// Counts the rows of a batch, and collects their problems.
    pub(super) fn show(&mut self, report: &Report) {
        for outcome in &report.outcomes {
            self.tally.add(outcome);
            match outcome {
                Outcome::Invalid(problem) => self.messages.add(Kind::Invalid, problem),
                Outcome::Refused(problem) => self.messages.add(Kind::Refused, problem),
                _ => {}
            }
        }
        for warning in &report.warnings {
            self.messages.add(Kind::Warning, warning);
        }
        for message in self.messages.take_surplus() {
            self.bar.suspend(|| complain(message));
        }
        self.advance();
    }

    pub(super) fn list_changes(&mut self, report: &Report) {
        let mut lines = Vec::new();
        for outcome in &report.outcomes {
            let change: &dyn Display = match outcome {
                Outcome::Changed(plan) => plan,
                Outcome::Removed(removal) => removal,
                _ => continue,
            };
            if self.room > 0 {
                lines.push(change.to_string());
                self.room -= 1;
            }
        }
        if !lines.is_empty() {
            self.bar.suspend(|| say(lines.join("\n")));
        }
    }

    /// Whether anything that the file and the flags ask for is left undone.
    pub(super) fn has_problems(&self, survey: &Survey) -> bool {
        self.tally.has_problems() || self.line_that_stops_removals(survey).is_some()
    }

    pub(super) fn sum_up_applied(&mut self, survey: &Survey) {
        self.end(survey);
        say(self.summary(APPLIED));
    }

    /// `is_allowed` is false if invalid rows keep the file from being applied.
    pub(super) fn sum_up_planned(&mut self, survey: &Survey, is_allowed: bool) {
        self.end(survey);
        if self.room == 0 && self.tally.changes() > LISTED_ON_TERMINAL {
            say("… and more changes; to list them all, redirect the output to a file or a pipe");
        }
        say(self.summary(PLANNED));
        if !is_allowed && self.tally.changes() == 0 {
            say("nothing is applied: correct the invalid rows");
        } else if !is_allowed {
            say("nothing is applied: correct the invalid rows, or add --skip-invalid");
        } else if self.tally.changes() > 0 {
            say("nothing is applied without --apply");
        }
    }

    fn summary(&self, tense: Tense) -> String {
        match self.file.options.add {
            Some(_) => self.tally.summary_of_delivery(tense),
            None => self.tally.summary(tense),
        }
    }

    /// Removes the bar, and prints what concerns the whole file.
    fn end(&mut self, survey: &Survey) {
        self.bar.finish_and_clear();
        self.messages.take_all().into_iter().for_each(complain);
        if let Some(advice) = warehouses::advice(survey) {
            complain(advice);
        }
        for warning in self.file.warnings() {
            self.warn(warning);
        }
        if self.tally.is_blank() {
            complain(
                "warning: no row has a quantity; to read another column, use --column \
                 quantity=HEADER",
            );
        }
        self.count_absent(survey);
    }

    fn count_absent(&self, survey: &Survey) {
        let Some(first) = &survey.stock.first_absent else {
            return;
        };
        let records = match survey.stock.absent.len() {
            1 => format!("1 record with available units is not in the file: {first}"),
            count => {
                format!("{count} records with available units are not in the file, such as {first}")
            }
        };
        if self.absent == Absent::Keep && self.file.columns().has_quantity() {
            say(format_args!("{records}. --absent zero removes these units"));
        } else if let Some(line) = self.line_that_stops_removals(survey) {
            complain(format_args!(
                "refused: {records}. But line {line} cannot be read and may refer to such a \
                 record, so --absent zero removes nothing"
            ));
        }
    }

    fn line_that_stops_removals(&self, survey: &Survey) -> Option<u64> {
        let has_removals = self.absent == Absent::Zero && !survey.stock.absent.is_empty();
        survey.unreadable.filter(|_| has_removals)
    }
}

fn say(line: impl Display) {
    let _ = writeln!(io::stdout(), "{line}");
}

/// One write for each line, because standard error has no buffer.
fn complain(line: impl Display) {
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}
