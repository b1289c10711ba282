//! Groups the problems of an import into messages. Rows with the same cause share one message, and
//! so do many rows whose causes differ only in the names and numbers that they mention.

use std::collections::HashMap;
use std::fmt;

use crate::files::{RowProblem, quoted};

const MAX_LISTED_ROWS_PER_MESSAGE: usize = 10;

/// Up to this many rows with similar causes are printed separately. Beyond that, they are merged
/// into one message.
const MAX_UNMERGED_ROWS: usize = 20;

/// How many messages may be held back in case later rows have the same cause.
const MAX_PENDING_MESSAGES: usize = 1_000;

/// What a problem means for its row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Severity {
    Invalid,
    Refused,
    Warning,
}

/// What the rows of a message have in common.
#[derive(Debug, PartialEq, Eq, Hash)]
struct GroupKey {
    severity: Severity,
    column: Option<String>,
    cause: String,
}

/// One message, covering all the rows that share a cause.
#[derive(Debug)]
pub(super) struct Message {
    severity: Severity,
    /// The first rows, up to [`MAX_UNMERGED_ROWS`]. Never empty.
    listed: Vec<RowProblem>,
    rows: usize,
}

#[derive(Debug, Default)]
pub(super) struct PendingMessages(HashMap<GroupKey, Message>);

impl PendingMessages {
    pub(super) fn add(&mut self, severity: Severity, problem: &RowProblem) {
        let key = GroupKey {
            severity,
            column: problem.column.clone(),
            cause: match severity {
                // Each refused row needs a step of its own, for which its numbers matter.
                Severity::Refused => problem.cause.clone(),
                _ => without_names_and_numbers(&problem.cause),
            },
        };
        let message = self.0.entry(key).or_insert(Message {
            severity,
            listed: Vec::new(),
            rows: 0,
        });
        message.rows += 1;
        if message.rows <= MAX_UNMERGED_ROWS {
            message.listed.push(problem.clone());
        }
    }

    /// If too many messages are pending, removes and returns those that cover only a few rows. Most
    /// of them mention a specific record, so no later row could join them anyway.
    pub(super) fn take_small_if_too_many(&mut self) -> Vec<Message> {
        if self.0.len() < MAX_PENDING_MESSAGES {
            return Vec::new();
        }
        self.take_due(|message| message.rows <= MAX_LISTED_ROWS_PER_MESSAGE)
    }

    pub(super) fn take_all(&mut self) -> Vec<Message> {
        self.take_due(|_| true)
    }

    /// Removes and returns the messages that are due, sorted by their first line number.
    fn take_due(&mut self, is_due: fn(&Message) -> bool) -> Vec<Message> {
        let due = self.0.extract_if(|_, message| is_due(message));
        let mut due: Vec<_> = due
            .flat_map(|(_, message)| message.split_if_few_rows())
            .collect();
        due.sort_by_cached_key(|message| {
            let first = &message.listed[0];
            (first.line, message.severity, first.cause.clone())
        });
        due
    }
}

impl Message {
    /// Splits the message into one for each exact cause, if it covers only a few rows.
    fn split_if_few_rows(mut self) -> Vec<Self> {
        if self.rows > MAX_UNMERGED_ROWS {
            return vec![self];
        }
        self.listed.sort_by(|a, b| a.cause.cmp(&b.cause));
        let parts = self.listed.chunk_by(|a, b| a.cause == b.cause);
        let message = |problems: &[RowProblem]| Self {
            severity: self.severity,
            listed: problems.to_vec(),
            rows: problems.len(),
        };
        parts.map(message).collect()
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let severity = match self.severity {
            Severity::Invalid => "invalid",
            Severity::Refused => "refused",
            Severity::Warning => "warning",
        };
        let first = &self.listed[0];
        write!(f, "{severity}: {first}")?;
        if self.rows == 1 {
            return Ok(());
        }
        write!(f, " ({} rows: lines {}", self.rows, first.line)?;
        for problem in self.listed.iter().take(MAX_LISTED_ROWS_PER_MESSAGE).skip(1) {
            write!(f, ", {}", problem.line)?;
            if problem.column.is_some() && problem.value != first.value {
                write!(f, " {}", quoted(&problem.value))?;
            }
        }
        f.write_str(if self.rows > MAX_LISTED_ROWS_PER_MESSAGE {
            ", …)"
        } else {
            ")"
        })
    }
}

/// Drops the digits of a cause, and the text that it quotes in backticks.
fn without_names_and_numbers(cause: &str) -> String {
    let unquoted = cause.split('`').step_by(2).flat_map(str::chars);
    unquoted.filter(|c| !c.is_ascii_digit()).collect()
}
