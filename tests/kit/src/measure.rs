//! What the benches share: they collect figures on a [`Sheet`], and show them as [`Table`]s and as
//! a [`chart()`].

mod chart;
mod harness;
mod sheet;
mod table;
mod times;
mod unit;
mod usage;

pub use chart::{Bar, Panel, chart};
pub use harness::{Test, missing_rows, run_bench, run_tests};
pub use sheet::{Measure, Sheet, Turn};
pub use table::{Column, Row, Table};
pub use times::Times;
pub use unit::Unit;
pub use usage::{Usage, processor_time};
