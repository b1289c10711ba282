//! An inventory service on database transactions and distributed locks.
//!
//! A stock record has the units of a variant in a warehouse: available, locked for an order, or reserved for a paid
//! one. Seven operations move units between these [`levels`]. An order can [`hold`] units until it is paid, or for a
//! limited time. A [`StockRepository`](repository::StockRepository) carries out a [`request`] of one or several
//! changes, all or nothing. A repeated request is carried out only once. Each change has a log entry in the same
//! transaction. Different kinds of repositories can share one database.
//!
//! Locks only keep writers in order. The database keeps the stock correct: every writer locks the row, and updates it
//! only if its version is unchanged. So a failed lock costs a retry, and never a unit. Each change stores the fencing
//! token of its lease, so a writer with an older lease is refused and tries again.
//!
//! Reading order: [`domain`] (plain data and arithmetic), [`store`] (the database), [`repository`] (requests on the
//! database), [`settings`], [`instance`] (all parts together), [`service`] (HTTP).

pub mod cache;
// In a separate crate, the program would contain most of the library again, and take a minute to build.
#[doc(hidden)]
pub mod cli;
pub mod domain;
pub mod expiry;
mod failpoint;
pub mod instance;
pub mod inventory;
pub mod metrics;
mod redis;
pub mod redis_address;
pub mod repository;
mod retention;
pub mod service;
pub mod settings;
pub mod store;

pub use self::domain::*;
pub use self::inventory::{Error, ErrorKind, Inventory, Line, NewRecord, RecordName, Selection};
pub use self::repository::error;

/// Runs the example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
