//! Reads and writes stock as CSV files, for `stock import` and `stock export`.
//!
//! `read` turns a file into rows, and `import` applies the rows to the inventory. `export` writes a
//! file.

mod error;
mod export;
mod import;
mod quoting;
mod read;

pub(crate) use self::error::RowProblem;
pub(crate) use self::export::export;
pub(crate) use self::import::{
    BatchReport, ControlTotal, FirstPassFindings, Import, RowOutcome, Verdict,
};
pub(crate) use self::quoting::{quoted, shell_argument_if_safe};
pub(crate) use self::read::file::StockFile;
pub(crate) use self::read::options::{Absent, Options};
pub(crate) use self::read::source::RereadableFile;
