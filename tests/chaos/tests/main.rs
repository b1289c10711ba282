//! The tests of `chaos`. Each module is a tier, and says what its tests need.
#![allow(missing_docs, reason = "a test's name says what it shows")]
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

mod support;
mod system;
mod timed;
