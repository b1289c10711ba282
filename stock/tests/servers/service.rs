//! The service over real HTTP.

mod control_room;
pub(crate) mod health;
mod instances;
mod timeouts;
