//! The repositories that write to the database: row locks and leases.

mod fairness;
mod metrics;
pub(crate) mod stale_writers;
pub(crate) mod stopped_instances;
pub(crate) mod stuck_rows;
mod waits;
