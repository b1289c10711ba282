//! Tests that need the machine for themselves. Only these may assert a wall-clock duration.

pub(crate) mod containers;
mod planted;
pub(crate) mod scenarios;
