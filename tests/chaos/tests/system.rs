//! Tests that need other programs, or wait for long outages.

mod planted;
mod program;
pub(crate) mod scenarios;
