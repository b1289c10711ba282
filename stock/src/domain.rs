//! Stock records, their changes and the outcomes, as plain data and arithmetic: no I/O, no locks.
//!
//! Reading order: [`operation`], [`request`], [`order`] and [`note`] (input), [`levels`] and
//! [`hold`] (rules), [`record`] and [`log`] (results), [`unit_of_work`] (many requests in memory).

pub mod code;
pub(crate) mod customer;
mod held;
pub mod hold;
pub(crate) mod hold_row;
pub mod levels;
pub mod log;
pub mod note;
pub mod operation;
pub mod order;
pub(crate) mod plural;
pub mod record;
mod refusal;
pub mod request;
pub mod sku;
pub mod unit_of_work;
