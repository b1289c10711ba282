//! Stock in CSV files, for `stock import` and `stock export`.
//!
//! Reading needs no database: `source` (bytes), `lines` (text), `split` and `table` (cells), `header` and `columns`,
//! `file`, `rows` and `cells` (values). `number`, `escape`, `sku_lists` and `sums` judge single cells.
//!
//! An import compares its file with the inventory twice, in batches that `batches` looks up. The first pass, `survey`,
//! finds what a row alone does not show: invalid rows further down, `repeats`, `lookalikes` and `absent` records. The
//! second pass, `import`, follows the `plan` of each row, adds `warnings`, and `writer` applies it.

mod absent;
mod batches;
mod cells;
mod columns;
mod error;
mod escape;
mod export;
mod file;
mod header;
mod import;
mod lines;
mod lookalikes;
mod number;
mod options;
mod plan;
mod quantity_words;
mod reader;
mod repeats;
mod rows;
mod sku_lists;
mod source;
mod split;
mod sums;
mod survey;
mod table;
#[cfg(test)]
mod tests;
mod warnings;
mod writer;

pub(crate) use self::error::{Problem, argument, shown};
pub(crate) use self::export::export;
pub(crate) use self::file::StockFile;
pub(crate) use self::import::{Import, Report};
pub(crate) use self::options::{Absent, Options};
pub(crate) use self::plan::Outcome;
pub(crate) use self::source::Source;
pub(crate) use self::survey::Survey;
