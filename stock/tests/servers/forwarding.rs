//! Instances that forward requests to the writer.

mod addresses;
mod election;
mod failures;
mod fence;
mod intruders;
mod lock_ttl;
mod orders;
mod record_leases;
mod responses;
mod setups;
