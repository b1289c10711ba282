//! The tests of the crate and its command. Each module is a tier, and says what its tests need.
#![allow(missing_docs, reason = "a test's name says what it shows")]
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

#[cfg(feature = "long-tests")]
mod containers;
#[cfg(feature = "server-tests")]
mod servers;
mod standalone;
#[cfg_attr(
    not(feature = "long-tests"),
    allow(dead_code, unused_imports, reason = "the other tiers use the rest")
)]
mod support;
#[cfg(feature = "long-tests")]
mod system;
#[cfg(feature = "long-tests")]
mod timed;

/// Stands for the other tiers in the output of `cargo test`, which shows the reason.
#[cfg(not(feature = "server-tests"))]
#[test]
#[ignore = "`cargo xtask test` adds the tests with Redis; with `--long` it runs more"]
fn tests_with_servers() {
    panic!("these tests need the feature `server-tests`: run `cargo xtask test`");
}
