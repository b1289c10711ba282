//! Tests that need Rust alone: SQLite and simulated lock nodes. `cargo test` runs them as threads
//! of one process, so a test that sets failpoints or reads metrics begins with `own_process!();`.

mod cache;
mod checkout;
mod compatibility;
mod domain;
mod expiry;
mod inventory;
mod orders;
mod program;
mod repository;
mod service;
pub(crate) mod store;
