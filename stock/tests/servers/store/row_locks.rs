//! The rows that a transaction locks, and those that it leaves free.

use std::assert_matches;

use stock::internals::domain::RowWrite;
use stock::internals::store::{RowLockWait, StoreError};
use stock::{Change, Id, Operation, RequestId};

use crate::support::backends::{Backend, migrated};
use crate::support::records::{self, fresh_key, make, quantity};

/// A paused writer keeps its row locked. Other writers get a conflict after some time.
#[tokio::test(flavor = "multi_thread")]
async fn waiting_too_long_for_a_row_lock_fails_with_a_conflict() {
    let backend = Backend::mariadb().await;
    let key = make(backend.row_lock().as_ref(), 10).await;
    let mut holder = backend.store.begin().await.unwrap();
    let held = holder.lock_rows(&[key]).await.unwrap()[0];

    let mut other = backend.store.begin().await.unwrap();
    let error = other.lock_rows(&[key]).await.unwrap_err();
    assert_matches!(error, StoreError::Conflict(_));
    other.rollback().await;
    holder.rollback().await;
    assert_eq!(backend.store.read(key).await.unwrap(), Some(held));
}

/// The server rolls back the victim of a deadlock. What it writes afterwards belongs to no
/// transaction that may commit.
#[tokio::test(flavor = "multi_thread")]
async fn the_rest_of_a_transaction_that_the_server_has_rolled_back_never_commits() {
    let backend = Backend::mariadb().await;
    let keys = records::make_many(backend.row_lock().as_ref(), 3, 10).await;
    let untouched = backend.store.read(keys[2]).await.unwrap().unwrap();
    let mut first = backend.store.begin().await.unwrap();
    let mut second = backend.store.begin().await.unwrap();
    first.lock_rows(&keys[..1]).await.unwrap();
    second.lock_rows(&keys[1..2]).await.unwrap();
    let crossed = tokio::join!(first.lock_rows(&keys[1..2]), second.lock_rows(&keys[..1]));
    let (mut victim, survivor) = match crossed {
        (Err(_), Ok(_)) => (first, second),
        (Ok(_), Err(_)) => (second, first),
        crossed => panic!("no deadlock: {crossed:?}"),
    };
    survivor.rollback().await;

    let id = RequestId::generate();
    let changed = untouched.change(&records::lock(keys[2], 1), None, None, (&id, 0));
    let write = RowWrite::new(&untouched, changed.unwrap().row);
    victim.write(&[write]).await.unwrap();
    let stored = async || backend.store.read(keys[2]).await.unwrap();
    assert_eq!(
        stored().await,
        Some(untouched),
        "a write has committed alone"
    );
    let error = victim.commit().await.unwrap_err();
    assert_matches!(error, StoreError::Conflict(_));
    assert_eq!(stored().await, Some(untouched));
}

/// With MySQL's default isolation, reading a missing record would lock the gap around its key, and
/// block all new records there.
#[tokio::test(flavor = "multi_thread")]
async fn locking_a_missing_record_does_not_block_its_creation() {
    let backend = Backend::mariadb().await;
    let key = fresh_key();
    let mut looking = backend.store.begin().await.unwrap();
    assert_eq!(looking.lock_rows(&[key]).await.unwrap(), []);
    let product = stock::Id::new(1).unwrap();
    // A wait for the open transaction would end with a conflict.
    backend
        .store
        .create(product, key, quantity(1))
        .await
        .unwrap();
    looking.rollback().await;
}

/// By default servers also lock the gaps between rows, so other clients cannot create records
/// there.
#[tokio::test(flavor = "multi_thread")]
async fn locking_a_missing_record_does_not_block_creating_another_record() {
    let backend = Backend::mariadb().await;
    let mut open = backend.store.begin().await.unwrap();
    assert_eq!(open.lock_rows(&[records::fresh_key()]).await.unwrap(), []);
    backend
        .store
        .create(
            Id::new(1).unwrap(),
            records::fresh_key(),
            records::quantity(1),
        )
        .await
        .unwrap();
    open.rollback().await;
}

/// Rows that another writer has locked are left out, and the others are returned at once.
#[tokio::test(flavor = "multi_thread")]
async fn a_locked_row_does_not_block_other_rows() {
    check_skipping(&Backend::mariadb().await).await;
}

pub(crate) async fn check_skipping(backend: &Backend) {
    let other = migrated(&backend.url).await;
    let mut keys = Vec::new();
    for _ in 0..3 {
        keys.push(records::make(backend.row_lock().as_ref(), 10).await);
    }
    keys.sort_unstable();
    let mut holder = backend.store.begin().await.unwrap();
    assert_eq!(holder.lock_rows(&keys[1..2]).await.unwrap().len(), 1);

    let mut skipping = other.begin().await.unwrap();
    let free = skipping.lock_rows_with_wait(&keys, RowLockWait::None);
    let free = free.await.unwrap();
    assert_eq!(
        free.iter().map(|row| row.record.key).collect::<Vec<_>>(),
        [keys[0], keys[2]]
    );
    skipping.rollback().await;
    // Rows are found by an index, so only the requested ones are locked.
    let mut waiting = other.begin().await.unwrap();
    let claim = [keys[0], keys[2]];
    let rows = waiting
        .lock_rows(&claim)
        .await
        .expect("these rows are free");
    let change = Change::new(keys[0], Operation::Lock, records::quantity(1));
    let changed = rows[0]
        .change(&change, None, None, (&RequestId::generate(), 0))
        .unwrap();
    let write = [stock::internals::domain::RowWrite::new(
        &rows[0],
        changed.row,
    )];
    waiting.write(&write).await.expect("the row is free");
    waiting.rollback().await;
    holder.rollback().await;
}
