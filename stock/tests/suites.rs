//! All tests of the crate that need no HTTP client. They are one program, because it links only once.
//!
//! Each file is a subject. Tests of the HTTP service are in `service/`.

#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

#[path = "support/backends.rs"]
mod backends;
#[path = "support/figures.rs"]
mod figures;
#[path = "support/http.rs"]
mod http;
#[path = "support/program.rs"]
mod program;
#[path = "support/seller.rs"]
mod seller;
#[path = "support/settled.rs"]
mod settled;
#[path = "support/suite/suite.rs"]
mod suite;
#[path = "support/worker.rs"]
mod worker;

mod baskets;
mod bench_runs;
mod cache;
mod combining;
mod compose;
mod cut;
mod demo;
mod deployment;
mod expiry;
mod fences;
mod flushers;
mod full;
mod interrupted;
mod levels;
mod locks;
mod meters;
mod neighbours;
mod operating;
mod outage;
mod page;
mod real_databases;
mod repository;
mod resident;
mod stale;
mod store;
mod trouble;
mod turns;
mod unit_of_work;
