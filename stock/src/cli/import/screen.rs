//! What `stock import` prints: results on standard output, problems and progress on standard error.
//!
//! Errors of printing are ignored, so that a closed pipe does not end an import halfway.

use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write as _};

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use super::tally::{APPLIED, PLANNED, Tally};
use crate::files::{Outcome, Report, StockFile, Survey, shown};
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
    /// How many more changes may be listed.
    room: u64,
}

impl<'a> Screen<'a> {
    pub(super) fn new(file: &'a StockFile, database: &DatabaseUrl) -> anyhow::Result<Self> {
        say(format_args!(
            "database: {database}\ncolumns: {}",
            file.columns()
        ));
        let style = ProgressStyle::with_template("{msg:9} {wide_bar} {percent:>3} %, {eta} left")?;
        let bar = ProgressBar::new(file.source().length()).with_style(style);
        let is_terminal = io::stdout().is_terminal();
        Ok(Self {
            file,
            bar: bar
                .with_message("checking")
                .with_finish(ProgressFinish::AndClear),
            tally: Tally::default(),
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

    /// Counts the rows of a batch, and prints their problems.
    pub(super) fn show(&mut self, report: &Report) {
        report
            .outcomes
            .iter()
            .for_each(|outcome| self.tally.add(outcome));
        self.bar.suspend(|| {
            for outcome in &report.outcomes {
                match outcome {
                    Outcome::Invalid(problem) => complain(format_args!("invalid: {problem}")),
                    Outcome::Refused(problem) => complain(format_args!("refused: {problem}")),
                    _ => {}
                }
            }
            for warning in &report.warnings {
                complain(format_args!("warning: {warning}"));
            }
        });
        self.advance();
    }

    pub(super) fn list_changes(&mut self, report: &Report) {
        let mut lines = Vec::new();
        for outcome in &report.outcomes {
            if let (Outcome::Changed(plan), 1..) = (outcome, self.room) {
                lines.push(plan.to_string());
                self.room -= 1;
            }
        }
        if !lines.is_empty() {
            self.bar.suspend(|| say(lines.join("\n")));
        }
    }

    pub(super) fn sum_up_applied(&self, survey: &Survey) {
        self.end(survey);
        say(self.tally.summary(APPLIED));
    }

    /// `is_allowed` is false if invalid rows keep the file from being applied.
    pub(super) fn sum_up_planned(&self, survey: &Survey, is_allowed: bool) {
        self.end(survey);
        if self.room == 0 && self.tally.changes() > LISTED_ON_TERMINAL {
            say("… and more changes, which are listed if the output is a file or a pipe");
        }
        say(self.tally.summary(PLANNED));
        if !is_allowed {
            say("nothing is applied: correct the invalid rows, or add --skip-invalid");
        } else if self.tally.changes() > 0 {
            say("nothing is applied without --apply");
        }
    }

    /// Removes the bar, and prints what concerns the whole file.
    fn end(&self, survey: &Survey) {
        self.bar.finish_and_clear();
        if let Some(first) = survey.unnumbered.first() {
            let names: Vec<_> = survey.unnumbered.iter().map(|name| shown(name)).collect();
            complain(format_args!(
                "these warehouses need a number: {}. Give each one a flag such as --warehouse {}",
                names.join(", "),
                flag_value(first),
            ));
        }
        if self.tally.is_blank() {
            complain(
                "warning: no row has a quantity; --column quantity=HEADER reads another column",
            );
        }
    }
}

/// The value of `--warehouse` for this name, if a shell takes it as it is.
fn flag_value(name: &str) -> String {
    let is_plain = |character: char| character.is_alphanumeric() || "-_.".contains(character);
    let is_word = name.starts_with(char::is_alphanumeric) && name.chars().all(is_plain);
    if is_word {
        format!("{name}=1")
    } else {
        "'NAME=1'".into()
    }
}

fn say(line: impl Display) {
    let _ = writeln!(io::stdout(), "{line}");
}

/// One write for each line, because standard error has no buffer.
fn complain(line: impl Display) {
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}
