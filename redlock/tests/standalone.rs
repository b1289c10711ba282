//! Tests that need Rust alone. Their nodes are simulated.

mod cli;
mod diagnostics;
mod distributing;
mod documents;
mod features;
mod foreign_urls;
mod leases;
mod locking;
mod nodes;
mod releases;
mod settings;
mod urls;
