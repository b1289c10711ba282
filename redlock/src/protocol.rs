//! The protocol's decision logic. It does no I/O, and takes the time as an argument.
//!
//! The model checker calls the functions that are public here, so it checks the code that runs in
//! production. The command shares the public defaults.

pub(crate) mod fencing;
pub(crate) mod handover;
pub(crate) mod limits;
pub(crate) mod lock_value;
pub(crate) mod quorum;
pub(crate) mod renewal;
pub(crate) mod resource;
pub(crate) mod restart;
pub(crate) mod truncation;

pub use fencing::{ChosenToken, granted_token, raised_counter};
pub use limits::{CONNECT_GRACE_PERIOD, DEFAULT_REMEMBER_TOKENS, DEFAULT_TTL};
pub use quorum::{Tally, VoteOutcome, quorum};
