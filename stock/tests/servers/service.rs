//! The service over real HTTP.

mod change_gaps;
mod changes;
pub(crate) mod health;
mod instances;
mod timeouts;
