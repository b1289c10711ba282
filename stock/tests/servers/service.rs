//! The service over real HTTP.

pub(crate) mod health;
mod instances;
mod timeouts;
