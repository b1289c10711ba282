//! The repositories that write to the database: row locks and leases.

pub(crate) mod baskets;
pub(crate) mod combining;
mod connection_loss;
mod lock_nodes;
pub(crate) mod lost_commits;
mod repeats;
mod round_trips;
mod stale_writers;
pub(crate) mod stuck_rows;
