//! The cache, with real Redis servers.

mod answers;
mod clearing;
mod deployments;
mod levels;
mod mark;
mod outages;
mod owners;
mod reads;
mod suite;
mod unusable;
