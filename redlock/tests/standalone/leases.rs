//! A lock while it is held: renewal, healing and expiry.

mod bare_quorum;
mod expiring;
mod healing;
mod losses;
mod outages;
mod renewal;
mod restarted_nodes;
mod scripted;
mod wakeups;
