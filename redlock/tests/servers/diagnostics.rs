//! What the crate reports about locks and nodes.

mod errors;
mod inspect;
mod list;
mod memory;
mod metrics;
mod preflight;
