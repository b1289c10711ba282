//! A lock while it is held: renewal, healing and expiry.

mod healing;
mod renewal;
mod wakeups;
