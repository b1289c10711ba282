//! Errors that affect a whole file, and problems with individual rows.

use std::{fmt, io};

use super::quoting::quoted;

/// Why a file cannot be read to its end.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the file is empty")]
    Empty,
    #[error("the file is {0}; save it as CSV in UTF-8")]
    NotCsv(&'static str),
    #[error("line {line}: the row is longer than {limit} bytes")]
    LongRow { line: u64, limit: usize },
    #[error("--column expected= is for a stock count, and cannot be used with --add")]
    ExpectedInDelivery,
    /// The meaning of a column is unclear, as this line shows.
    #[error("line {line}: {cause}")]
    Column { line: u64, cause: String },
}

/// A message about one row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RowProblem {
    /// The 1-based number of the line on which the row starts.
    pub(crate) line: u64,
    /// The header of the column. `None` if the message concerns the whole row.
    pub(crate) column: Option<String>,
    pub(crate) value: String,
    pub(crate) cause: String,
}

impl fmt::Display for RowProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}", self.line)?;
        if let Some(column) = &self.column {
            write!(f, ", column {}", quoted(column))?;
        }
        write!(f, ", value {}: {}", quoted(&self.value), self.cause)
    }
}
