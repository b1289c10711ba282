//! Compiles only while programs written against the releases do. Nothing here runs.
//!
//! The build script writes both modules from the recordings.

#![allow(
    warnings,
    clippy::all,
    reason = "a recording never changes, and may use deprecated names"
)]

// The test kit is not released, so it may change. The examples see it as it was when they were
// recorded: their `eventually` takes a limit. New examples must call `eventually_within`.
extern crate self as testkit;
use kit::{eventually_within as eventually, *};

/// The examples of each release.
mod examples {
    include!(concat!(env!("OUT_DIR"), "/examples.rs"));
}

/// A call of each public function that returns a future. The future must be `Send`.
mod futures {
    fn stays_send(_: impl Future + Send) {}

    /// Stands for an argument of any type.
    fn any<T>() -> T {
        unreachable!("this code is only compiled")
    }

    include!(concat!(env!("OUT_DIR"), "/futures.rs"));
}
