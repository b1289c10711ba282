//! Repositories on MySQL 9. Some statements differ between MySQL and MariaDB.

use super::residents::settled;
use super::servers::two_of_each_kind;
use crate::checks::repository::{Check, Subject};
use crate::support::backends::{Backend, locks_on, sim_locks, sim_nodes};

pub(crate) async fn row_lock(check: Check) {
    let backend = Backend::mysql9().await;
    check(&Subject::new(&backend, [backend.row_lock()])).await;
}

pub(crate) async fn redlock(check: Check) {
    let backend = Backend::mysql9().await;
    check(&Subject::new(&backend, [backend.redlocked(&sim_locks())])).await;
}

pub(crate) async fn resident(check: Check) {
    settled(&Backend::mysql9().await, 3, check).await;
}

pub(crate) async fn side_by_side(check: Check) {
    let (backend, nodes) = (Backend::mysql9().await, sim_nodes());
    check(&two_of_each_kind(&backend, [locks_on(&nodes), locks_on(&nodes)]).await).await;
}
