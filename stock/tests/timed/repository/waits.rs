//! How long a request waits for rows and leases.

use std::time::{Duration, Instant};

use stock::Request;
use stock::internals::repository::{Engine, StockRepository};

use crate::support::backends::{Backend, sim_locks};
use crate::support::records::{self, basket, lock, make_many};

/// Another writer has a row locked. The basket is refused in time, and not carried out later.
#[tokio::test(flavor = "multi_thread")]
async fn a_basket_that_times_out_on_a_locked_row_is_never_applied() {
    let backend = Backend::mariadb().await;
    let repository = Engine::group_commit(backend.leased.clone(), Some(sim_locks()))
        .with_queue_timeout(Duration::from_secs(1));
    let keys = make_many(&repository, 2, 10).await;
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&keys[..1]).await.unwrap();
    let asked = Instant::now();
    let error = repository.apply(basket(&keys)).await.unwrap_err();
    assert_eq!(error.code(), "store_conflict", "{error:?}");
    assert!(
        asked.elapsed() < Duration::from_millis(1_900),
        "it took {:?}",
        asked.elapsed()
    );
    holder.rollback().await;
    let answer = repository.apply(basket(&keys)).await.unwrap();
    assert!(
        answer.records.iter().all(|record| record.version == 1),
        "nothing was done before: {answer:?}"
    );
}

/// Another writer has the row locked. Requests for other rows continue meanwhile, and this one
/// succeeds when the row is free.
#[tokio::test(flavor = "multi_thread")]
async fn a_locked_row_does_not_delay_requests_for_other_records() {
    let backend = Backend::mariadb().await;
    let repository = Engine::group_commit(backend.leased.clone(), Some(sim_locks()));
    let (blocked, free) = (
        records::make(&repository, 10).await,
        records::make(&repository, 1_000).await,
    );
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&[blocked]).await.unwrap();
    let mut waiting: Vec<_> = (0..3)
        .map(|_| {
            let repository = repository.clone();
            tokio::spawn(async move { repository.change(lock(blocked, 1)).await })
        })
        .collect();
    let until = Instant::now() + Duration::from_secs(1);
    while Instant::now() < until {
        let began = Instant::now();
        repository.change(lock(free, 1)).await.unwrap();
        assert!(
            began.elapsed() < Duration::from_millis(800),
            "it took {:?}",
            began.elapsed()
        );
    }
    assert!(
        waiting.iter().all(|waiting| !waiting.is_finished()),
        "the row is locked"
    );
    holder.rollback().await;
    for waiting in waiting.drain(..) {
        waiting.await.unwrap().unwrap();
    }
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), blocked)
            .await
            .record
            .levels
            .locked(),
        3
    );
}

/// A basket takes no lease, even if single changes have left one.
#[tokio::test(flavor = "multi_thread")]
async fn baskets_and_single_changes_of_the_same_records_do_not_wait_for_each_other() {
    let backend = Backend::sqlite().await;
    let repository = Engine::group_commit(backend.leased.clone(), Some(sim_locks()));
    let keys = [
        records::make(&repository, 1_000).await,
        records::make(&repository, 1_000).await,
    ];
    let began = Instant::now();
    for _ in 0..10 {
        repository.change(lock(keys[0], 1)).await.unwrap();
        repository.change(lock(keys[1], 1)).await.unwrap();
        repository
            .apply(Request::batch(keys.map(|key| lock(key, 1)).to_vec()))
            .await
            .unwrap();
    }
    assert!(
        began.elapsed() < Duration::from_secs(5),
        "it took {:?}",
        began.elapsed()
    );
    for key in keys {
        assert_eq!(
            records::reconciled_audit(backend.store.as_ref(), key)
                .await
                .record
                .levels
                .locked(),
            20
        );
    }
}
