//! Panics and failing lock nodes: each request is answered, and carried out once or not at all.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use stock::internals::repository::RepositoryError;
use stock::internals::repository::{Engine, StockRepository};
use stock::{Change, Operation, Request, RequestId, StockKey};
use testkit::PATIENCE;
use tokio::task::JoinSet;

use crate::support::backends::{Backend, locks_on, sim_locks, sim_nodes};
use crate::support::failpoints::{self, CLAIMED, once_at};
use crate::support::own_process::own_process;
use crate::support::records::{self, basket, make_many};

/// How long a request may wait in these tests.
const WAIT: Duration = Duration::from_secs(5);

/// Single changes and baskets, callers that give up, lock nodes that fail and come back, and
/// transactions that panic. Each request is answered in time, and carried out once or not at all,
/// as its answer says.
#[tokio::test(flavor = "multi_thread")]
async fn requests_finish_and_apply_at_most_once_despite_panics_and_lock_node_outages() {
    own_process!();
    let (backend, nodes) = (Backend::sqlite().await, sim_nodes());
    let repository = Engine::group_commit(backend.leased.clone(), Some(locks_on(&nodes)))
        .with_queue_timeout(WAIT);
    let keys = make_many(&repository, 3, 1_000_000).await;
    for moment in ["redlocked-claimed", "redlocked-written"] {
        failpoints::always_at(moment, || {
            assert!(!rand::random_bool(0.02), "a planted panic");
        });
    }
    let mut clients = JoinSet::new();
    let mut random = testkit::seeded_rng();
    for _ in 0..16 {
        let own = StdRng::from_rng(&mut random);
        clients.spawn(ask_at_random(repository.clone(), keys.clone(), own));
    }
    let outages = tokio::spawn(async move {
        loop {
            nodes[..3].iter().for_each(|node| node.stop());
            tokio::time::sleep(Duration::from_millis(random.random_range(1..100))).await;
            nodes[..3].iter().for_each(|node| node.start(true));
            tokio::time::sleep(Duration::from_millis(random.random_range(1..300))).await;
        }
    });
    let asked = clients.join_all().await.concat();
    outages.abort();
    // The limit is below the ttl, so that no lease ends by its expiry.
    tokio::time::timeout(Duration::from_secs(9), repository.close())
        .await
        .expect("everything is answered and released");
    for (id, lines, was_done) in asked {
        let entries = backend.store.find_requests(&[id]).await.unwrap().len();
        let expected = if entries == 0 {
            [None, Some(false)]
        } else {
            [None, Some(true)]
        };
        assert!(
            [0, lines].contains(&entries) && expected.contains(&was_done),
            "{entries} of {lines}: {was_done:?}"
        );
    }
    for key in keys {
        records::reconciled_audit(backend.store.as_ref(), key).await;
    }
}

/// Requests, the number of their records, and whether they were carried out, if that is known.
async fn ask_at_random(
    repository: Engine,
    keys: Vec<StockKey>,
    mut random: StdRng,
) -> Vec<(RequestId, usize, Option<bool>)> {
    let mut asked = Vec::new();
    for _ in 0..40 {
        let lines = random.random_range(1..=keys.len());
        let request = basket(&keys.sample(&mut random, lines).copied().collect::<Vec<_>>());
        let id = request.request_id.clone();
        let gives_up = random.random_ratio(1, 8);
        let patience = if gives_up {
            Duration::from_millis(random.random_range(0..20))
        } else {
            2 * WAIT
        };
        let was_done = match tokio::time::timeout(patience, repository.apply(request)).await {
            Ok(Ok(_)) => Some(true),
            Ok(Err(RepositoryError::OutcomeUnknown { .. })) => None,
            Ok(Err(error)) => {
                let codes = ["lock_contended", "lease_lost", "store_conflict"];
                assert!(codes.iter().any(|code| error.code() == *code), "{error:?}");
                Some(false)
            }
            Err(_) => {
                assert!(gives_up, "a request was not answered");
                None
            }
        };
        asked.push((id, lines, was_done));
    }
    asked
}

/// A transaction that panics affects only its own requests. There are only two permits, so a lost
/// one would be noticed.
#[tokio::test(flavor = "multi_thread")]
async fn a_panic_in_a_transaction_fails_its_request_and_later_requests_succeed() {
    own_process!();
    let backend = Backend::sqlite().await;
    let repository = backend.redlocked(&sim_locks());
    let keys = [
        records::make(repository.as_ref(), 100).await,
        records::make(repository.as_ref(), 100).await,
    ];
    let lock = |key| Change::new(key, Operation::Lock, records::quantity(1));
    for changes in [
        vec![lock(keys[0])],
        vec![lock(keys[0]), lock(keys[1])],
        vec![lock(keys[1])],
    ] {
        once_at(CLAIMED, || panic!("as it was told to"));
        let outcome =
            tokio::time::timeout(PATIENCE, repository.apply(Request::batch(changes.clone()))).await;
        let error = outcome.expect("it is answered").unwrap_err();
        assert_eq!(error.code(), "outcome_unknown", "{error:?}");
        let outcome =
            tokio::time::timeout(PATIENCE, repository.apply(Request::batch(changes))).await;
        outcome.expect("its records go on").unwrap();
    }
    for key in keys {
        assert_eq!(
            records::reconciled_audit(backend.store.as_ref(), key)
                .await
                .log
                .entries,
            2
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_outcome_gives_the_generated_request_id_for_the_retry() {
    own_process!();
    let backend = Backend::sqlite().await;
    let inventory = crate::support::inventory::open(&backend).await;
    inventory.create("TEE", 10).await.unwrap();

    once_at(CLAIMED, || panic!("as it was told to"));
    let error = inventory.add("TEE", 5).await.unwrap_err();
    assert_eq!(error.code(), "outcome_unknown", "{error:?}");
    let id = error.request_id().unwrap().as_str();
    assert!(error.to_string().contains(id), "{error}");

    for _ in 0..2 {
        inventory.add("TEE", 5).request_id(id).await.unwrap();
    }
    assert_eq!(inventory.get("TEE").await.unwrap().levels.stock(), 15);
    let rejected = inventory.add("TEE", 6).request_id(id).await.unwrap_err();
    assert_eq!(rejected.request_id(), None);
}
