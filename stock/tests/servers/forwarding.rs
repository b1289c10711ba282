//! Instances that forward requests to the writer of a record.

mod baskets;
mod failures;
mod intruders;
mod orders;
mod responses;
mod setups;
mod shop;
