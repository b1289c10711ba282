//! The service over real HTTP: inside of the test process, and as a program.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

#[path = "../support/backends.rs"]
mod backends;

mod changes;
mod deploy;
mod description;
mod documents;
mod end;
mod gaps;
mod guarded;
mod health;
#[path = "../support/http.rs"]
mod http;
mod limits;
mod operations;
mod outages;
mod program;
mod proxies;
mod room;
mod shared;
mod stocks;
mod support;
mod versions;
