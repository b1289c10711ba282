//! The cache, with real Redis servers.

mod answers;
mod clearing;
pub(crate) mod deployments;
mod levels;
mod outages;
mod reads;
mod suite;
