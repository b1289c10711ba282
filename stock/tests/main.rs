//! All tests of the crate. They are one program, because it links only once.
//!
//! Each tier is a folder, and the first lines of its module say what it needs. `cargo test` runs
//! `standalone`. `cargo xtask test` adds `servers`, and with `--long` the others, each test in a
//! process of its own. `checks` has the tests that run in several tiers.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![cfg_attr(
    not(feature = "long-tests"),
    allow(dead_code, reason = "the other tiers use the rest")
)]

mod checks;
#[cfg(feature = "long-tests")]
mod containers;
#[cfg(feature = "server-tests")]
mod servers;
mod standalone;
mod support;
#[cfg(feature = "long-tests")]
mod system;
#[cfg(feature = "long-tests")]
mod timed;

/// Names the command for the other tiers in the output of `cargo test`.
#[cfg(not(feature = "server-tests"))]
#[test]
#[ignore = "`cargo xtask test` adds the tests with Redis and MariaDB; with `--long` it runs more"]
fn tests_with_servers() {}
