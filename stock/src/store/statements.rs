//! Every statement, in both dialects.
//!
//! Sets of rows are JSON arrays, which the database unpacks. MySQL and MariaDB join a set sorted, in that order
//! (`STRAIGHT_JOIN`), by the index that is named. Otherwise they read small tables from end to end, and lock each row that
//! they read. The `LIMIT` keeps the order: without it they may leave out the sorting. SQLite locks the whole file for a
//! writer, so its statements lock no rows.
//!
//! Times are read and given as microseconds since 1970. SQLite's own clock has milliseconds.

mod feed;
mod holds;
mod keys;
mod log;
mod records;
mod setup;

pub(super) use self::feed::*;
pub(super) use self::holds::*;
pub(super) use self::keys::*;
pub(super) use self::log::*;
pub(super) use self::records::*;
pub(super) use self::setup::*;
