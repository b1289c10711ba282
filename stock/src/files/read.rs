//! Turns a file into rows of checked values. It needs no database.
//!
//! Reading order: `source` (bytes), `lines` (text), `split` and `table` (cells), `header` and
//! `columns`, `file`, `reader`, `rows` and `cells` (values). `number`, `sku_cell` and `totals`
//! interpret single cells, and `searches` finds unread columns that the user may have meant.

mod cells;
pub(super) mod columns;
pub(super) mod file;
mod header;
mod lines;
pub(super) mod number;
pub(super) mod options;
pub(super) mod reader;
pub(super) mod rows;
mod searches;
pub(super) mod sku_cell;
pub(super) mod source;
mod split;
mod table;
#[cfg(test)]
mod tests;
pub(super) mod totals;
