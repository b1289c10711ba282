//! Instances that forward requests to the writer.

mod addresses;
mod election;
mod failures;
mod fence;
mod intruders;
mod orders;
mod record_leases;
mod responses;
mod setups;
