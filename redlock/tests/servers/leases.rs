//! A lock while it is held: renewal, healing and expiry.

mod expiry;
mod full_nodes;
mod healing;
mod hold_at_least;
mod renewal;
