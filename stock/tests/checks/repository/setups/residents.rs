//! Instances with resident records. After a check, Redis and the database must agree.

use std::sync::Arc;

use stock::PageSize;
use stock::internals::repository::{Resident, StockRepository};
use testkit::RedisServer;

use crate::checks::repository::operations::concurrent_buyers_buy_each_unit_of_a_record_exactly_once;
use crate::checks::repository::{Check, Subject};
use crate::support::backends::{Backend, locks_on, sim_nodes};
use crate::support::resident::open;
use crate::support::settled::Settled;

/// Runs a check on instances that write each request before they answer it.
pub(super) async fn settled(backend: &Backend, instances: usize, check: Check) {
    let instances = Instances::open(backend, instances).await;
    check(&instances.settled()).await;
    instances.assert_agreement().await;
}

pub(crate) async fn rush_without_waiting(backend: &Backend) {
    let instances = Instances::open(backend, 3).await;
    concurrent_buyers_buy_each_unit_of_a_record_exactly_once(
        &instances.subject(|resident| resident),
    )
    .await;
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
            let both = resident.reconcile(&[row.record.key]).await.unwrap()[0];
            assert!(both.agrees(), "{both:?}");
        }
        assert!(resident.rejected_orders().await.unwrap().is_empty());
    }
}
