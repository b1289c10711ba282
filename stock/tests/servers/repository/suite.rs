//! The repository suite on MariaDB, with five Redis servers as lock nodes.

use std::sync::Arc;

use ::redlock::Redlock;
use stock::repository::{Redlocked, RowLock};
use testkit::RedisServer;

use crate::support::backends::{Backend, leased, locks, migrated};
use crate::support::suite::{self, Check, Subject};

suite::tests!(all: row_lock);
suite::tests!(all: redlock);
suite::tests!(concurrent: side_by_side);

async fn row_lock(check: Check) {
    let backend = Backend::mariadb().await;
    check(&Subject::new(&backend, [backend.row_lock()])).await;
}

async fn redlock(check: Check) {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(5), Backend::mariadb());
    let nodes = nodes.unwrap();
    check(&Subject::new(&backend, [backend.redlocked(&locks(&nodes))])).await;
}

/// During an update, both kinds of repositories share a database for a while.
async fn side_by_side(check: Check) {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(5), Backend::mariadb());
    let nodes = nodes.unwrap();
    check(&two_of_each_kind(&backend, [locks(&nodes), locks(&nodes)]).await).await;
}

/// Two instances of each kind, each with its own connections and lock client.
pub(crate) async fn two_of_each_kind(backend: &Backend, redlocks: [Redlock; 2]) -> Subject {
    let [first, second] = redlocks;
    let repositories = [
        backend.redlocked(&first),
        backend.row_lock(),
        Arc::new(Redlocked::new(leased(&backend.url).await, second)),
        Arc::new(RowLock::new(migrated(&backend.url).await)),
    ];
    Subject::new(backend, repositories)
}
