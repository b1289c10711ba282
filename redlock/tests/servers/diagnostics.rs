//! What the crate reports about locks and nodes.

mod errors;
mod inspect;
mod memory;
mod metrics;
mod preflight;
