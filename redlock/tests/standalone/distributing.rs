//! Workers that share names.

mod balancing;
mod refusals;
mod tasks;
