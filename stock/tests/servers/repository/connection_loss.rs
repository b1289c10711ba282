//! Connections to the database are cut at random moments, also between COMMIT and its answer.
//! Answers stay reliable, and no request is carried out twice.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::RngExt as _;
use stock::internals::repository::{Engine, StockRepository};
use stock::internals::store::{self, Locking, Store, StoreOptions};
use stock::{Change, Operation, Request, RequestId, StockKey};

use crate::support::backends::{Backend, sim_locks};
use crate::support::records;

const CLIENTS: usize = 8;

/// How long the connections are cut.
const LASTS: Duration = Duration::from_secs(4);

/// Locks units for a while. Returns the number of locked units, and the requests with an unknown
/// outcome.
async fn lock_for_a_while(
    repository: Arc<dyn StockRepository>,
    key: StockKey,
) -> (u64, Vec<RequestId>) {
    let (mut locked, mut unknown) = (0, Vec::new());
    let until = Instant::now() + LASTS;
    while Instant::now() < until {
        let request = Request::one(Change::new(key, Operation::Lock, records::quantity(1)));
        match repository.apply(request).await {
            Ok(answer) => {
                assert!(!answer.replayed, "it was asked for once");
                locked += 1;
            }
            Err(stock::internals::repository::RepositoryError::OutcomeUnknown {
                request_id,
                ..
            }) => {
                unknown.push(request_id);
            }
            // After these errors, nothing has changed.
            Err(error) => assert!(
                ["store_unavailable", "store_conflict"].contains(&error.code().name()),
                "{error:?}"
            ),
        }
    }
    (locked, unknown)
}

async fn answers_hold(locking: Locking, over: impl Fn(Arc<Store>) -> Arc<dyn StockRepository>) {
    let backend = Backend::mariadb().await;
    let (proxy, url) = backend.proxy().await;
    let store_options = StoreOptions {
        locking,
        ..StoreOptions::default()
    };
    let repository = over(
        store::open_with(&url.parse().unwrap(), store_options)
            .await
            .unwrap(),
    );
    let key = records::make(repository.as_ref(), 1_000_000).await;
    let clients = (0..CLIENTS).map(|_| tokio::spawn(lock_for_a_while(repository.clone(), key)));
    let clients: Vec<_> = clients.collect();
    let mut random = testkit::seeded_rng();
    let until = Instant::now() + LASTS;
    while Instant::now() < until {
        tokio::time::sleep(Duration::from_millis(random.random_range(10..150))).await;
        proxy.reset_connections();
    }
    let (mut locked, mut unknown) = (0, Vec::new());
    for client in clients {
        let told = client.await.unwrap();
        locked += told.0;
        unknown.extend(told.1);
    }
    assert!(locked > 0, "nothing was ever answered");
    // Repeated with the same id, these requests get a definite answer.
    for request_id in unknown {
        let lock = Change::new(key, Operation::Lock, records::quantity(1));
        backend
            .row_lock()
            .apply(Request::one(lock).id(request_id))
            .await
            .unwrap();
        locked += 1;
    }
    let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
    assert_eq!(
        audit.record.levels.locked(),
        locked,
        "what was answered is what happened"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn row_lock_responses_match_the_database_despite_connection_resets() {
    answers_hold(Locking::RowLocks, |store| Arc::new(Engine::row_lock(store))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn redlock_responses_match_the_database_despite_connection_resets() {
    answers_hold(Locking::Leases, |store| {
        Arc::new(Engine::group_commit(store, Some(sim_locks())))
    })
    .await;
}
