//! The repositories that write to the database: row locks and leases.

mod cancellation;
mod failures;
mod leases;
mod suite;
