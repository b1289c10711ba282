//! Faults on real processes, and the invariants that must hold under them.
//!
//! A [`Scenario`] starts Redis servers, a database and client processes. While they work, it
//! injects faults that follow from a seed. It records every request and every answer. If a client
//! is killed or gets no answer, the outcome is unknown until the end. Then the log of the database
//! decides. At the end the invariants are checked, and a report says what happened, what failed,
//! and how to run it again.
//!
//! The code under test runs in child processes only ([`client`] and `stock serve`), so that it can
//! be paused, killed, or given a planted bug. This process records events and checks them with its
//! own code.
//!
//! Reading order: `clock`, `child` and `client` (the processes), `bug` (planted bugs), `requests`
//! (what buyers send), `record` (events), `faults` and `plan`, `invariants`, `scenario` (all of it
//! together), `report`.

mod bug;
mod child;
pub mod client;
mod clock;
mod faults;
mod invariants;
mod ledger;
mod plan;
mod record;
mod report;
mod requests;
mod scenario;

pub use bug::BUGS;
pub use report::Report;
pub use scenario::{Scenario, Settings, find, run, scenarios};
