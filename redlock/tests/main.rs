//! Tests of the crate on real Redis servers. If a test pauses the clock, it uses in-process nodes.
//!
//! They belong to the package `testkit`, because `redlock` is optimised in test builds.
//!
//! Each file has one subject. Tests whose names begin with `alone_` measure time, and run with nothing beside them.
#![allow(missing_docs, reason = "a test's name says what it shows")]
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

mod access;
mod addresses;
mod agreement;
mod at_least;
mod backlog;
mod blocking;
mod closing;
mod config;
mod conformance;
mod connection;
mod dropping;
mod ending;
mod exclusion;
mod expiry;
mod fairness;
mod fencing;
mod futures;
mod handover;
mod healing;
mod holder;
mod interop;
mod latency;
mod load;
mod logs;
mod max_ttl;
mod metrics;
mod orphans;
mod outage;
mod providers;
mod quarantine;
mod refusals;
mod renewal;
mod scripts;
mod servers;
mod services;
mod shared;
mod slow_nodes;
mod support;
mod topologies;
mod unreachable;
mod waiting;
