//! When leases are taken, refused and released.

use std::time::Duration;

use stock::internals::repository::{Engine, StockRepository};
use stock::{Change, MAX_INTEGER, Operation};

use crate::support::backends::{Backend, locks_on, sim_locks, sim_nodes};
use crate::support::figures::figure;
use crate::support::own_process::own_process;
use crate::support::records::{self, basket, lock};

/// A lock for an unknown record would leave a token counter on each lock node.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_for_an_unknown_record_takes_no_lock_on_the_nodes() {
    let (backend, nodes) = (Backend::sqlite().await, sim_nodes());
    let repository = backend.redlocked(&locks_on(&nodes));
    let error = repository
        .apply(basket(&[records::fresh_key()]))
        .await
        .unwrap_err();
    assert_eq!(error.code(), "not_found", "{error:?}");
    assert!(
        nodes.iter().all(|node| node.counts().grants == 0),
        "its name was sent to the lock nodes"
    );
}

const SOON: Duration = Duration::from_secs(2);

#[tokio::test(flavor = "multi_thread")]
async fn a_change_fails_with_lock_contended_while_another_client_holds_the_lock() {
    let backend = Backend::sqlite().await;
    let redlock = sim_locks();
    let repository = Engine::group_commit(backend.leased.clone(), Some(redlock.clone()))
        .with_queue_timeout(SOON);
    let key = records::make(&repository, 10).await;
    let held = redlock.lock(key.lock_key()).await.unwrap();
    let error = repository
        .change(Change::new(key, Operation::Lock, records::quantity(1)))
        .await
        .unwrap_err();
    assert_eq!(error.code(), "lock_contended", "{error:?}");
    held.release().await.unwrap();
    let after = repository
        .change(Change::new(key, Operation::Lock, records::quantity(1)))
        .await
        .unwrap();
    assert_eq!(after.version, 1, "the refused one left nothing behind");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_skips_the_lease_of_another_instance_and_leaves_its_token_in_the_row() {
    let (backend, nodes) = (Backend::sqlite().await, sim_nodes());
    let repository = backend.redlocked(&locks_on(&nodes));
    let key = records::make(repository.as_ref(), 10).await;
    let other = locks_on(&nodes);
    let held = other
        .lock(key.lock_key())
        .owner("stock-instance/1")
        .await
        .unwrap();
    backend.set_fence(key, held.fence().get()).await;

    let id = repository.apply(basket(&[key])).await.unwrap().request_id;
    let entries = backend.store.find_requests(&[id]).await.unwrap();
    assert_eq!((entries[0].version, entries[0].fence), (1, None));
    let row = backend.store.read(key).await.unwrap().unwrap();
    assert_eq!(row.fence, held.fence().get());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_fails_with_stale_fence_if_the_stored_fencing_token_is_too_large() {
    let backend = Backend::sqlite().await;
    let repository = backend.redlocked(&sim_locks());
    let key = records::make(repository.as_ref(), 10).await;
    for stored in [redlock::MAX_FENCE_FLOOR + 1, MAX_INTEGER] {
        backend.set_fence(key, stored).await;
        let error = repository
            .change(Change::new(key, Operation::Lock, records::quantity(1)))
            .await
            .unwrap_err();
        assert_eq!(error.code(), "stale_fence", "{stored}: {error:?}");
    }
    assert_eq!(
        backend
            .store
            .read(key)
            .await
            .unwrap()
            .unwrap()
            .record
            .version,
        0
    );
}

const CLIENTS: usize = 32;

#[tokio::test(flavor = "multi_thread")]
async fn closing_the_repository_settles_pending_requests_and_releases_its_locks() {
    own_process!();
    stock::internals::metrics::install();
    let backend = Backend::sqlite().await;
    let nodes = sim_nodes();
    let repository = Engine::group_commit(backend.leased.clone(), Some(locks_on(&nodes)));
    let key = records::make(&repository, 1_000).await;
    let mut clients = tokio::task::JoinSet::new();
    for _ in 0..CLIENTS {
        let repository = repository.clone();
        clients.spawn(async move { repository.change(lock(key, 1)).await });
    }
    testkit::eventually(async || figure("stock_wait_seconds_count{repository=\"redlock\"}") > 0)
        .await;
    repository.close().await;
    assert!(
        nodes.iter().filter(|node| node.is_empty()).count() > 2,
        "a majority holds nothing any more"
    );
    let answers = clients.join_all().await;
    let done = answers.iter().filter(|answer| answer.is_ok()).count() as u64;
    assert!(
        answers
            .iter()
            .flat_map(|answer| answer.as_ref().err())
            .all(|error| error.code() == "overloaded")
    );
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .record
            .version,
        done
    );
    assert_eq!(
        repository.change(lock(key, 1)).await.unwrap_err().code(),
        "overloaded"
    );
}
