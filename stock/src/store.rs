//! Stores records, their log and the holds of orders in MySQL, MariaDB or SQLite.
//!
//! The store reads and writes rows in transactions, any number of them in one statement. The rules
//! for changes are in `domain`.

#![allow(
    clippy::missing_errors_doc,
    reason = "`StoreError` says what each error means"
)]

// Each table has a module with its statements, its rows and its methods. `changeset`, `creation`,
// `products` and `pruning` write several tables. `db` has the connections. It reads a table only to
// choose between hosts.
mod changeset;
#[cfg(feature = "service")]
pub(crate) mod check;
pub(crate) mod conflict;
#[cfg(feature = "service")]
pub(crate) mod copy;
mod creation;
mod customers;
pub(crate) mod database;
pub(crate) mod db;
pub(crate) mod error;
mod facts;
pub(crate) mod feed;
pub(crate) mod grants;
mod health;
mod holds;
#[cfg(feature = "service")]
pub(crate) mod instances;
pub(crate) mod lock_nodes;
mod log;
mod pace;
mod page;
mod products;
pub(crate) mod pruning;
pub(crate) mod records;
mod redis_token;
pub(crate) mod resident_redis;
pub(crate) mod round_trip;
mod schema;
mod shared_query;
mod skus;
mod taken_keys;
pub(crate) mod transaction;
mod watermark;

pub(crate) use self::changeset::{LockedData, TransactionNeeds};
#[cfg(feature = "service")]
pub(crate) use self::database::open_for_reading;
pub(crate) use self::database::{Creation, Store, audit, open, open_with};
pub(crate) use self::db::backup;
pub(crate) use self::db::options::{Locking, StoreOptions};
pub(crate) use self::db::url;
pub(crate) use self::db::url::{DatabaseUrl, InvalidDatabaseUrl};
pub(crate) use self::error::StoreError;
pub(crate) use self::holds::lists::DueCursor;
pub(crate) use self::holds::locked::LockedRows;
pub use self::holds::open_orders::{OpenOrder, OrderSelection};
pub(crate) use self::lock_nodes::LockNodes;
pub(crate) use self::pace::WritePace;
pub(crate) use self::page::Filter;
pub use self::page::{MAX_PAGE, Page, PageSize};
pub(crate) use self::records::writes::NewRecordRow;
pub(crate) use self::records::{RecordSearch, RowLockWait, SkuPrefixSearch};
pub(crate) use self::transaction::Transaction;
