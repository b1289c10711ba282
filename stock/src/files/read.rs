//! Turns a file into rows of checked values. It needs no database.
//!
//! Reading order: `source` (bytes), `lines` (text), `split` and `table` (cells), `header` and
//! `columns`, `file`, `reader`, `rows` and `cells` (values). `number`, `escape`, `quantity_words`,
//! `sku_lists` and `sums` judge single cells. `unnamed` has the advice for rows without a SKU, and
//! `places` for warehouses that are not read. `arrivals` finds an ambiguous delivery.

mod arrivals;
mod cells;
pub(super) mod columns;
pub(super) mod escape;
pub(super) mod file;
mod header;
mod lines;
pub(super) mod number;
pub(super) mod options;
mod places;
mod quantity_words;
pub(super) mod reader;
pub(super) mod rows;
mod sku_lists;
pub(super) mod source;
mod split;
mod sums;
mod table;
#[cfg(test)]
mod tests;
mod unnamed;
