//! The protocol's decision logic. It does no I/O, and takes the time as an argument.
//!
//! The model checker calls the same functions, so it checks the code that runs in production.

pub(crate) mod distribution;
pub(crate) mod fencing;
pub(crate) mod handover;
pub(crate) mod limits;
pub(crate) mod lock_value;
pub(crate) mod quorum;
pub(crate) mod renewal;
pub(crate) mod resource;
pub(crate) mod restart;
pub(crate) mod truncation;
pub(crate) mod waiters;
