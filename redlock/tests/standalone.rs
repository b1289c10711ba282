//! Tests that need Rust alone. Their nodes are simulated.

mod cli;
mod diagnostics;
mod documents;
mod former_names;
mod leases;
mod locking;
mod nodes;
mod releases;
mod settings;
