//! The repository suite on SQLite.

use std::sync::Arc;

use stock::repository::RowLock;

use crate::support::backends::{Backend, migrated, sim_locks};
use crate::support::suite::{self, Check, Subject};

suite::tests!(all: row_lock);
suite::tests!(all: redlock);
suite::tests!(concurrent: side_by_side);

async fn row_lock(check: Check) {
    let backend = Backend::sqlite().await;
    check(&Subject::new(&backend, [backend.row_lock()])).await;
}

async fn redlock(check: Check) {
    let backend = Backend::sqlite().await;
    check(&Subject::new(&backend, [backend.redlocked(&sim_locks())])).await;
}

/// Both kinds of repositories, and one with the connections of another process.
async fn side_by_side(check: Check) {
    let backend = Backend::sqlite().await;
    let other = Arc::new(RowLock::new(migrated(&backend.url).await));
    let repositories = [backend.redlocked(&sim_locks()), backend.row_lock(), other];
    check(&Subject::new(&backend, repositories)).await;
}
