//! A lock while it is held: renewal, healing and expiry.

mod bare_quorum;
mod expiring;
mod healing;
mod renewal;
mod wakeups;
