//! Stock records, their changes and the outcomes, as plain data and arithmetic: no I/O, no locks.
//!
//! Reading order: [`operation`], [`request`] and [`note`] (input), [`levels`] and [`hold`] (rules),
//! [`record`], [`log`] and [`unit_of_work`] (results).

pub mod code;
pub(crate) mod customer;
mod held;
pub mod hold;
pub(crate) mod hold_row;
pub mod levels;
pub mod log;
pub mod note;
pub mod operation;
pub(crate) mod order;
pub(crate) mod plural;
pub mod record;
pub(crate) mod rejection_reason;
pub mod request;
pub mod sku;
pub mod unit_of_work;
