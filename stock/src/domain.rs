//! Stock records, their changes and the outcomes, as plain data and arithmetic: no I/O, no locks.
//!
//! Reading order: [`operation`], [`request`] and [`note`] (input), [`levels`] and [`hold`] (rules),
//! [`record`], [`log`] and [`unit_of_work`] (results).

pub(crate) mod code;
pub(crate) mod customer;
mod held;
pub(crate) mod hold;
pub(crate) mod hold_row;
pub(crate) mod levels;
pub(crate) mod log;
pub(crate) mod note;
pub(crate) mod operation;
pub(crate) mod plural;
pub(crate) mod record;
pub(crate) mod rejection_reason;
pub(crate) mod request;
pub(crate) mod sku;
pub(crate) mod unit_of_work;
