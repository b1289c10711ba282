//! The repository suite with resident records, on SQLite and MariaDB.

use std::sync::Arc;

use stock::repository::{Resident, StockRepository};
use stock::store::PageSize;
use testkit::RedisServer;

use crate::support::backends::{Backend, locks_on, sim_nodes};
use crate::support::resident::open;
use crate::support::settled::Settled;
use crate::support::suite::operations::a_rush_sells_what_there_is;
use crate::support::suite::{self, Check, Subject};

suite::tests!(all: sqlite);
suite::tests!(all: mariadb);
suite::tests!(concurrent: one_instance);

async fn sqlite(check: Check) {
    three_settled(&Backend::sqlite().await, check).await;
}

async fn mariadb(check: Check) {
    three_settled(&Backend::mariadb().await, check).await;
}

async fn one_instance(check: Check) {
    let backend = Backend::mariadb().await;
    let instances = Instances::open(&backend, 1).await;
    check(&instances.settled()).await;
    instances.assert_agreement().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rush_that_does_not_wait_for_the_log_sells_what_there_is() {
    rush_without_waiting(&Backend::sqlite().await).await;
    rush_without_waiting(&Backend::mariadb().await).await;
}

/// Runs a check with three instances, which write each request before they answer it.
pub(crate) async fn three_settled(backend: &Backend, check: Check) {
    let instances = Instances::open(backend, 3).await;
    check(&instances.settled()).await;
    instances.assert_agreement().await;
}

pub(crate) async fn rush_without_waiting(backend: &Backend) {
    let instances = Instances::open(backend, 3).await;
    a_rush_sells_what_there_is(&instances.subject(|resident| resident)).await;
    instances.assert_agreement().await;
}

/// Resident repositories with one Redis, one database and the same lock nodes.
struct Instances<'a> {
    backend: &'a Backend,
    residents: Vec<Arc<Resident>>,
    _redis: RedisServer,
}

impl<'a> Instances<'a> {
    async fn open(backend: &'a Backend, count: usize) -> Self {
        let (redis, nodes) = (RedisServer::start().await.unwrap(), sim_nodes());
        let mut residents = Vec::new();
        for _ in 0..count {
            residents.push(open(backend, &redis, &locks_on(&nodes)).await);
        }
        Self {
            backend,
            residents,
            _redis: redis,
        }
    }

    fn settled(&self) -> Subject {
        self.subject(|resident| Arc::new(Settled(resident)))
    }

    fn subject(&self, wrap: fn(Arc<Resident>) -> Arc<dyn StockRepository>) -> Subject {
        let repositories: Vec<_> = self.residents.iter().cloned().map(wrap).collect();
        Subject::new(self.backend, repositories)
    }

    /// Checks that Redis and the database agree on every record, and that no order was refused.
    async fn assert_agreement(&self) {
        let resident = &self.residents[0];
        let rows = self.backend.store.residents(None, PageSize::default());
        for row in rows.await.unwrap().items {
            let both = resident.reconcile(row.record.key).await.unwrap().unwrap();
            assert!(both.agrees(), "{both:?}");
        }
        assert!(resident.refused().await.unwrap().is_empty());
    }
}
