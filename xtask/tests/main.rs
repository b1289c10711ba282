//! The tests of `cargo xtask`, and of the `cargo` commands and links in all documents.
#![allow(missing_docs, reason = "a test's name says what it shows")]
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

mod commands;
mod documents;
mod failures;
mod test;
