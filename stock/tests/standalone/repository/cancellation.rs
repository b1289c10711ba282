//! A request whose caller is gone is cancelled, unless it has begun.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use stock::internals::repository::{Engine, StockRepository};
use testkit::PATIENCE;
use tokio::sync::Notify;

use crate::support::backends::{Backend, sim_locks};
use crate::support::failpoints;
use crate::support::own_process::own_process;
use crate::support::records::{self, basket, lock};

/// Another client holds the lock of the record. A request whose caller has given up must not be
/// carried out later.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_cancelled_while_waiting_for_a_lock_is_never_applied() {
    let (backend, redlock) = (Backend::sqlite().await, sim_locks());
    let repository = Engine::group_commit(backend.leased.clone(), Some(redlock.clone()))
        .with_queue_timeout(PATIENCE);
    let key = records::make(&repository, 10).await;
    let other = redlock.lock(key.lock_key()).await.unwrap();
    let moment = Duration::from_millis(200);
    let impatient = repository.clone().with_queue_timeout(moment);
    let error = impatient.apply(basket(&[key])).await.unwrap_err();
    assert_eq!(error.code(), "lock_contended", "{error:?}");
    // This request's deadline is far away, so only the cancellation can end it.
    let dropped = tokio::time::timeout(moment, repository.apply(basket(&[key])));
    assert!(dropped.await.is_err(), "another client has the lock");
    other.release().await.unwrap();
    // Requests are carried out in the order of their arrival.
    let answer = repository.apply(basket(&[key])).await.unwrap();
    assert_eq!(answer.records[0].version, 1, "nothing was done before");
}

/// A request that has not begun is cancelled with its caller. One that has begun is not.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_in_a_transaction_is_still_applied_after_its_caller_cancels() {
    own_process!();
    let backend = Backend::sqlite().await;
    let repository = Engine::group_commit(backend.leased.clone(), Some(sim_locks()));
    let key = records::make(&repository, 10).await;
    let (begun, gone) = (Arc::new(Notify::new()), Arc::new(OnceLock::new()));
    let pause = {
        let (begun, gone) = (begun.clone(), gone.clone());
        move || {
            begun.notify_one();
            gone.wait();
        }
    };
    failpoints::always_at("redlocked-claimed", pause);
    tokio::select! {
        answer = repository.change(lock(key, 1)) => panic!("the transaction has not paused: {answer:?}"),
        () = begun.notified() => {}
    }
    gone.set(()).unwrap();
    let is_done = async || {
        backend
            .store
            .read(key)
            .await
            .unwrap()
            .unwrap()
            .record
            .version
            == 1
    };
    testkit::eventually(is_done).await;
}
