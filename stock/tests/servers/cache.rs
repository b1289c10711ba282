//! The cache, with real Redis servers.

mod answers;
mod clearing;
pub(crate) mod deployments;
mod outages;
mod reads;
mod suite;
