//! Tests that need Redis and MariaDB, and take seconds. They share one MariaDB, unless they stop
//! the server or use its global state.

pub(crate) mod cache;
mod compatibility;
mod expiry;
mod feed;
mod forwarding;
pub(crate) mod inventory;
mod program;
pub(crate) mod repository;
pub(crate) mod resident;
pub(crate) mod service;
pub(crate) mod store;
