//! Stock in CSV files, for `stock import` and `stock export`.
//!
//! Reading needs no database: `source` (bytes), `lines` (text), `table` (cells), `columns`, `rows` (values), with
//! `number` and `escape` for single cells.
//!
//! An import reads its file twice, in batches that `batches` looks up in the inventory. The first pass, `survey`, finds
//! what a row alone does not show: invalid rows further down, `repeats` and `lookalikes`. The second pass, `import`,
//! follows the `plan` of each row, and `writer` applies it.

mod batches;
mod columns;
mod error;
mod escape;
mod export;
mod import;
mod lines;
mod lookalikes;
mod number;
mod plan;
mod repeats;
mod rows;
mod source;
mod survey;
mod table;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use self::columns::NamedColumn;
pub(crate) use self::error::shown;
pub(crate) use self::export::export;
pub(crate) use self::import::{Import, Report};
pub(crate) use self::plan::Outcome;
pub(crate) use self::rows::{NamedWarehouse, StockFile};
pub(crate) use self::source::Source;
pub(crate) use self::survey::Survey;
