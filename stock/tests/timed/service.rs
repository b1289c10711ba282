//! The service over real HTTP.

mod outages;
mod waits;
