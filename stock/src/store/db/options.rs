//! The options with which a database is opened.

use std::time::Duration;

/// The settings of a database connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreOptions {
    /// The longest lease that any instance takes; 10 seconds by default. If a process is stopped,
    /// the server ends its transaction and unlocks its rows a second after that at the latest.
    pub lease: Duration,
    /// How writers are ordered. The default is row locks.
    pub locking: Locking,
    /// The maximum number of connections to a server; 32 by default.
    pub connections: u32,
}

/// How writers are ordered. This decides how long they wait for a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Locking {
    /// Writers use only row locks, so many of them may queue for a row.
    RowLocks,
    /// Writers hold leases. If a row is locked anyway, its writer either has no lease or has lost
    /// it. Other writers wait only briefly for that row, because they have other rows to write.
    Leases,
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            lease: crate::timing::DEFAULT_LEASE_TTL,
            locking: Locking::RowLocks,
            connections: 32,
        }
    }
}
