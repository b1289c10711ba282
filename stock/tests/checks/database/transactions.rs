//! Transactions write all or nothing, and never on the basis of an old read.

use std::assert_matches;

use macro_rules_attribute::apply;
use stock::internals::domain::{RowWrite, StockRow, UnitOfWork};
use stock::internals::repository::Engine;
use stock::internals::store::StoreError;
use stock::{Change, Operation, OrderId, Request, RequestId};

use super::on_every_database;
use crate::support::backends::Backend;
use crate::support::records::{make, quantity, reconciled_audit};

/// A write based on an old read would undo later changes.
#[apply(on_every_database)]
async fn a_row_write_with_a_stale_version_or_fencing_token_is_a_conflict(backend: &Backend) {
    let repository = backend.row_lock();
    let key = make(repository.as_ref(), 10).await;
    let old = backend.store.read(key).await.unwrap().unwrap();
    repository
        .change(Change::new(key, Operation::Lock, quantity(1)))
        .await
        .unwrap();

    let stale = locked(&old, 5, None);
    let mut transaction = backend.store.begin().await.unwrap();
    let error = transaction.write(&[stale]).await.unwrap_err();
    assert_matches!(error, StoreError::Conflict(_));
    let cause = std::error::Error::source(&error).expect("a conflict names its cause");
    assert!(cause.to_string().contains("has changed a row"), "{cause}");
    transaction.rollback().await;

    let fenced = locked(&backend.store.read(key).await.unwrap().unwrap(), 1, Some(7));
    let mut transaction = backend.store.begin().await.unwrap();
    transaction.write(&[fenced]).await.unwrap();
    let mut other = locked(&fenced.row, 1, Some(8));
    other.fence = 6;
    let error = transaction.write(&[other]).await.unwrap_err();
    assert_matches!(error, StoreError::Conflict(_));
    transaction.rollback().await;
}

/// Rows, entries and holds are written completely or not at all. If another
/// writer came first, there is a conflict.
#[apply(on_every_database)]
async fn a_combined_write_stores_odd_ids_verbatim_and_fails_whole_on_a_conflict(backend: &Backend) {
    let repository = Engine::row_lock(backend.store.clone());
    let key = make(&repository, 100).await;
    let row = backend
        .store
        .begin()
        .await
        .unwrap()
        .lock_rows(&[key])
        .await
        .unwrap()[0];
    let odd = [r"';_DROP_TABLE_stock_holds;--", r#"\"\\'"#, "%_?", "X'00'"];
    let ids = odd.map(|id| RequestId::new(&format!("{id}{}", key.variant_id)).unwrap());
    let changeset = || {
        let mut work = UnitOfWork::default();
        work.put_row(row, None);
        for id in &ids {
            let change =
                Change::new(key, Operation::Lock, quantity(1)).order(OrderId::new(r"'?\").unwrap());
            let request = Request::one(change).id(id.clone());
            work.apply_or_replay(&request).unwrap();
        }
        work.into_changeset()
    };
    let mut first = backend.store.begin().await.unwrap();
    first.save(&changeset()).await.unwrap();
    first.commit().await.unwrap();
    for id in &ids {
        assert!(
            backend
                .store
                .find_requests(std::slice::from_ref(id))
                .await
                .unwrap()[0]
                .request_id
                == *id
        );
    }
    let mut late = backend.store.begin().await.unwrap();
    let error = late.save(&changeset()).await.unwrap_err();
    assert_matches!(error, StoreError::Conflict(_));
    late.rollback().await;
    assert_eq!(
        reconciled_audit(backend.store.as_ref(), key)
            .await
            .record
            .version,
        4
    );
}

/// A row after a lock of this many units.
fn locked(row: &StockRow, units: u64, fence: Option<u64>) -> RowWrite {
    let change = Change::new(row.record.key, Operation::Lock, quantity(units));
    let changed = row
        .change(&change, None, fence, (&RequestId::generate(), 0))
        .unwrap();
    RowWrite::new(row, changed.row)
}

/// A transaction is dropped if its caller is cancelled. It must unlock its rows.
#[apply(on_every_database)]
async fn a_dropped_transaction_leaves_neither_changes_nor_locks(backend: &Backend) {
    let repository = backend.row_lock();
    let key = make(repository.as_ref(), 10).await;
    let mut transaction = backend.store.begin().await.unwrap();
    let row = transaction.lock_rows(&[key]).await.unwrap()[0];
    transaction.write(&[locked(&row, 5, None)]).await.unwrap();
    drop(transaction);

    let after = repository
        .change(Change::new(key, Operation::Lock, quantity(1)))
        .await
        .unwrap();
    assert_eq!((after.version, after.levels.locked()), (1, 1));
}
