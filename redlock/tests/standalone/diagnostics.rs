//! What the crate reports about locks and nodes.

mod messages;
#[cfg(feature = "metrics")]
mod metrics;
mod observer;
mod votes;
mod watch;
