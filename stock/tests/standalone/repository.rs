//! The repositories that write to the database: row locks and leases.

mod cancellation;
mod failures;
mod large_orders;
mod leases;
