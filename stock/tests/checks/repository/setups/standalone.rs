//! Repositories on SQLite.

use std::sync::Arc;

use stock::internals::repository::Engine;

use crate::checks::repository::{Check, Subject};
use crate::support::backends::{Backend, migrated, sim_locks};

pub(crate) async fn row_lock(check: Check) {
    let backend = Backend::sqlite().await;
    check(&Subject::new(&backend, [backend.row_lock()])).await;
}

pub(crate) async fn redlock(check: Check) {
    let backend = Backend::sqlite().await;
    check(&Subject::new(&backend, [backend.redlocked(&sim_locks())])).await;
}

/// Both kinds of repositories, and one with the connections of another process.
pub(crate) async fn side_by_side(check: Check) {
    let backend = Backend::sqlite().await;
    let other = Arc::new(Engine::row_lock(migrated(&backend.url).await));
    let repositories = [backend.redlocked(&sim_locks()), backend.row_lock(), other];
    check(&Subject::new(&backend, repositories)).await;
}
