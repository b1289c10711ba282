//! The printed result: each lock, its flaw and how often it appeared, and the fix.

use std::fmt;
use std::time::Duration;

/// How often a flaw appeared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FlawCount {
    /// The number of trials with the flaw.
    pub(crate) times: usize,
    /// The number of all trials.
    pub(crate) of: usize,
}

impl FlawCount {
    /// No trial has had the flaw yet.
    pub(crate) fn zero_out_of(of: usize) -> Self {
        Self { times: 0, of }
    }

    /// Records whether a trial showed the flaw.
    pub(crate) fn record_trial(&mut self, showed: bool) {
        self.times += usize::from(showed);
    }
}

impl fmt::Display for FlawCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.times, self.of)
    }
}

/// A lock with one of its flaws, and the result of the same schedule with the fix.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    /// The lock.
    pub(crate) rung: &'static str,
    /// The flaw.
    pub(crate) flaw: &'static str,
    /// How often it appeared.
    pub(crate) seen: FlawCount,
    /// The fix, which the next rung has.
    pub(crate) fixed_by: &'static str,
    /// How often the flaw appeared with the fix, under the same schedule.
    pub(crate) seen_after_fix: FlawCount,
}

/// The results of all rungs.
#[derive(Clone, Debug)]
pub(crate) struct Ladder {
    /// The rows, starting with the lowest rung.
    pub(crate) rows: Vec<Row>,
    /// How long it took.
    pub(crate) took: Duration,
}

impl Ladder {
    /// Whether every flaw appeared in every trial, and never with its fix.
    pub(crate) fn shows_every_flaw_and_fix(&self) -> bool {
        self.rows
            .iter()
            .all(|row| row.seen.times == row.seen.of && row.seen_after_fix.times == 0)
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.rung)?;
        writeln!(f, "    {:<60} {:>8}", self.flaw, self.seen.to_string())?;
        write!(
            f,
            "    fixed by {:<51} {:>8}",
            self.fixed_by,
            self.seen_after_fix.to_string()
        )
    }
}
