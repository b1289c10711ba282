//! A lock while it is held: renewal, healing and expiry.

mod expiry;
mod hold_at_least;
mod load;
mod renewal;
mod runtimes;
