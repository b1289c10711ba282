//! The command `redlock` as a process, on real Redis servers: its exit status and its output.
#![allow(missing_docs, reason = "a test's name says what it shows")]
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

mod cron;
mod documents;
mod family;
mod looking;
mod run;
mod secrets;
mod signals;
mod support;
mod values;
