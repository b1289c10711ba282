//! The repository suite on MySQL 9. Some statements differ between MySQL and MariaDB.

use crate::servers::repository::suite::two_of_each_kind;
use crate::servers::resident::suite::{rush_without_waiting, three_settled};
use crate::support::backends::{Backend, locks_on, sim_locks, sim_nodes};
use crate::support::suite::{self, Check, Subject};

suite::tests!(all: row_lock);
suite::tests!(all: redlock);
suite::tests!(all: resident);
suite::tests!(concurrent: side_by_side);

async fn row_lock(check: Check) {
    let backend = Backend::mysql9().await;
    check(&Subject::new(&backend, [backend.row_lock()])).await;
}

async fn redlock(check: Check) {
    let backend = Backend::mysql9().await;
    check(&Subject::new(&backend, [backend.redlocked(&sim_locks())])).await;
}

async fn resident(check: Check) {
    three_settled(&Backend::mysql9().await, check).await;
}

async fn side_by_side(check: Check) {
    let (backend, nodes) = (Backend::mysql9().await, sim_nodes());
    check(&two_of_each_kind(&backend, [locks_on(&nodes), locks_on(&nodes)]).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resident_rush_that_does_not_wait_for_the_log_sells_what_there_is() {
    rush_without_waiting(&Backend::mysql9().await).await;
}
