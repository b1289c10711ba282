//! Tests that need other programs, such as Python, a browser or HAProxy, or that wait for long
//! outages.

mod control_room;
mod crowds;
mod demo;
mod deploy_files;
mod deployment;
mod documents;
mod faketime;
mod galera;
#[cfg(target_os = "linux")]
mod interrupted_pruning;
mod lock_nodes;
mod mass_expiry;
mod nginx;
pub(crate) mod outages;
mod python;
mod recipes;
mod restore;
#[cfg(target_os = "linux")]
mod rows_read;
mod schemathesis;
mod slow_clients;
mod write_ahead_log;
