//! The cache, with real Redis servers.

mod clearing;
pub(crate) mod deployments;
mod outages;
mod reads;
mod suite;
