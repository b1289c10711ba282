//! Caches records in this process, and in a Redis that all instances share.
//!
//! The database is the source of truth. A cached record has a version, and an older version never
//! replaces a newer one:
//!
//! - **In Redis** a record is a hash with its fields, for 300 seconds. A script compares versions,
//!   writes the record and tells the other instances, in one step.
//! - **In the process** the cache also keeps the largest version that this instance knows. An older
//!   record is neither kept nor returned: once a response or a rejection has shown version 7, no
//!   read here returns version 6. While Redis does not respond, no messages about changes arrive.
//!   Then the cache drops its records, and keeps new ones for [`Settings::ttl_without_redis`].
//!
//! Changes do not wait for Redis: a task writes committed records there. Reads wait for
//! [`Settings::read_timeout`] at most. If many callers miss the same record, one of them reads it
//! from the database.
//!
//! **Any process may change the database,** with or without Redis. So each instance also
//! follows the log (`following.rs`), and writes the changed records to Redis.
//!
//! **A restored database** has older versions than the cache. An instance that notices this raises
//! the generation, which the key `product_stock:generation` contains, and so does [`clear`].
//! Records have the keys `product_stock:g{generation}:{variant_id}:{warehouse_id}`, so that none of
//! an older generation is found. Every read and write compares the generation and
//! [the owner](crate::redis_owner). So Redis must be a single server, not a Redis Cluster.

mod bulk;
mod cached;
mod following;
mod local;
mod pending;
mod redis;
mod redis_task;
mod shared;
mod single_flight;
#[cfg(feature = "service")]
mod warming;

use std::time::Duration;

pub use self::cached::Cached;
pub use self::redis::clear;
#[cfg(feature = "service")]
pub use self::warming::Warmed;

use crate::redis_address::RedisAddress;

/// How a cache behaves.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The Redis that all instances share. By default there is none.
    pub redis: Option<RedisAddress>,
    /// How many records are kept in this process. The default is 100,000.
    pub capacity: u64,
    /// How long a record is kept. The default is 300 seconds.
    pub ttl: Duration,
    /// How long a record is kept in this process while Redis does not respond. The default is half
    /// a second.
    pub ttl_without_redis: Duration,
    /// How long a read waits for Redis. The default is 50 milliseconds.
    pub read_timeout: Duration,
    /// The pause between two health checks of Redis. The default is 500 milliseconds. A check
    /// times out after a second.
    pub heartbeat: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            redis: None,
            capacity: 100_000,
            ttl: Duration::from_mins(5),
            ttl_without_redis: Duration::from_millis(500),
            read_timeout: Duration::from_millis(50),
            heartbeat: Duration::from_millis(500),
        }
    }
}
