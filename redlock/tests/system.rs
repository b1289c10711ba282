//! Tests that need other programs, or wait for long outages.

mod cli;
mod faketime;
mod nodes;
mod own_provider;
mod python;
mod redis_6_2;
