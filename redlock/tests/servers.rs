//! Tests that need `redis-server`. Each takes seconds.

mod cli;
mod compatibility;
mod diagnostics;
mod distributing;
mod leases;
mod locking;
mod nodes;
mod releasing;
