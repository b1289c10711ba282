//! Collects the problems of an import, so that rows with the same cause share one message. So do
//! many warnings with the same topic.

use std::collections::HashMap;
use std::fmt;

use crate::files::{Problem, Topic, shown};

/// How many rows a message lists.
const LISTED: usize = 10;

/// How many warnings with one topic are printed separately. More share a message.
const MAX_SEPARATE: usize = 20;

/// How many messages may wait for further rows.
const MAX_WAITING: usize = 1_000;

/// What a problem means for its row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Kind {
    Invalid,
    Refused,
    Warning,
}

/// What the rows of a message have in common.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Cause {
    kind: Kind,
    column: Option<String>,
    subject: Subject,
}

#[derive(Debug, PartialEq, Eq, Hash)]
enum Subject {
    Text(String),
    Topic(Topic),
}

/// The rows with one cause.
#[derive(Debug)]
pub(super) struct Message {
    kind: Kind,
    /// The first rows, up to [`MAX_SEPARATE`]. Never empty.
    listed: Vec<Problem>,
    rows: usize,
}

/// The messages that are not printed yet.
#[derive(Debug, Default)]
pub(super) struct Messages(HashMap<Cause, Message>);

impl Messages {
    pub(super) fn add(&mut self, kind: Kind, problem: &Problem) {
        let cause = Cause {
            kind,
            column: problem.column.clone(),
            subject: match problem.topic {
                Some(topic) => Subject::Topic(topic),
                None => Subject::Text(problem.cause.clone()),
            },
        };
        let message = self.0.entry(cause).or_insert(Message {
            kind,
            listed: Vec::new(),
            rows: 0,
        });
        message.rows += 1;
        if message.rows <= MAX_SEPARATE {
            message.listed.push(problem.clone());
        }
    }

    /// Takes the messages with few rows, if too many wait. Most of them name a record, and cannot
    /// get another row.
    pub(super) fn take_surplus(&mut self) -> Vec<Message> {
        if self.0.len() < MAX_WAITING {
            return Vec::new();
        }
        self.take(|message| message.rows <= LISTED)
    }

    pub(super) fn take_all(&mut self) -> Vec<Message> {
        self.take(|_| true)
    }

    /// Takes messages, in the order of their first lines.
    fn take(&mut self, is_due: fn(&Message) -> bool) -> Vec<Message> {
        let due = self.0.extract_if(|_, message| is_due(message));
        let mut due: Vec<_> = due.flat_map(|(_, message)| message.split()).collect();
        due.sort_by_cached_key(|message| {
            let first = &message.listed[0];
            (first.line, message.kind, first.cause.clone())
        });
        due
    }
}

impl Message {
    /// Returns a message for each row, if the rows are few and their causes differ.
    fn split(self) -> Vec<Self> {
        let is_like_first = |problem: &Problem| problem.cause == self.listed[0].cause;
        if self.rows > MAX_SEPARATE || self.listed.iter().all(is_like_first) {
            return vec![self];
        }
        let alone = |problem| Self {
            kind: self.kind,
            listed: vec![problem],
            rows: 1,
        };
        self.listed.into_iter().map(alone).collect()
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            Kind::Invalid => "invalid",
            Kind::Refused => "refused",
            Kind::Warning => "warning",
        };
        let first = &self.listed[0];
        write!(f, "{kind}: {first}")?;
        if self.rows == 1 {
            return Ok(());
        }
        write!(f, " ({} rows: lines {}", self.rows, first.line)?;
        for problem in self.listed.iter().take(LISTED).skip(1) {
            write!(f, ", {}", problem.line)?;
            if problem.column.is_some() && problem.value != first.value {
                write!(f, " {}", shown(&problem.value))?;
            }
        }
        f.write_str(if self.rows > LISTED { ", …)" } else { ")" })
    }
}
