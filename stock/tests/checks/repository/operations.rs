//! Records and their operations.

use std::sync::Arc;
use std::time::Duration;

use macro_rules_attribute::apply;
use stock::internals::domain::{Audit, Rejection};
use stock::internals::repository::RepositoryError;
use stock::internals::repository::StockRepository;
use stock::internals::store::Creation;
use stock::{Change, Id, Operation, StockKey, StockRecord};

use super::{Subject, TIME_LIMIT, on_concurrent_repositories, on_every_repository};
use crate::support::records::{fresh_key, make, quantity, reconciled_audit};

use Operation::{Add, Deduct, Lock, Release, Reserve, Reset, Unlock};

/// The number of tasks in a rush.
const TASKS: u64 = 16;

/// A second create returns the first record.
#[apply(on_every_repository)]
async fn creating_an_existing_record_returns_it_unchanged(subject: &Subject) {
    let repository = subject.repository();
    let (key, product) = (fresh_key(), Id::new(7).expect("small"));
    let made = repository
        .create(product, key, quantity(10))
        .await
        .expect("created");
    let Creation::Created(record) = made else {
        panic!("{made:?} is not new")
    };
    assert_eq!(
        (record.key, record.product_id, record.version),
        (key, product, 0)
    );
    assert_eq!((record.levels.stock(), record.levels.available()), (10, 10));

    let again = repository
        .create(product, key, quantity(99))
        .await
        .expect("found");
    assert_eq!(again, Creation::Existing(record), "it must be as it was");
    assert_eq!(repository.get(key).await.expect("read"), record);
}

/// Reading and changing a missing record is an error.
#[apply(on_every_repository)]
async fn reading_or_changing_a_missing_record_fails_with_not_found(subject: &Subject) {
    let repository = subject.repository();
    let missing = fresh_key();
    let read = repository.get(missing).await.expect_err("nothing there");
    assert_eq!(read.code(), "not_found");
    let changed = repository
        .change(Change::new(missing, Lock, quantity(1)))
        .await
        .expect_err("nothing there");
    assert!(
        matches!(changed, RepositoryError::Rejected(Rejection::NotFound { key }) if key == missing),
        "{changed:?}"
    );
}

/// Runs all seven operations, and checks the levels after each.
#[apply(on_every_repository)]
pub(crate) async fn each_stock_operation_updates_the_levels_the_version_and_the_log(
    subject: &Subject,
) {
    let (repository, store) = (subject.repository(), subject.store.as_ref());
    let key = make(repository, 10).await;
    // Each operation, with the available, locked and reserved units after it.
    let steps = [
        (Lock, 5, (5, 5, 0)),
        (Unlock, 1, (6, 4, 0)),
        (Reserve, 3, (6, 1, 3)),
        (Release, 1, (7, 1, 2)),
        (Deduct, 2, (7, 1, 0)),
        (Add, 4, (11, 1, 0)),
        (Reset, 6, (5, 1, 0)),
        (Unlock, 1, (6, 0, 0)),
        (Reset, 0, (0, 0, 0)),
    ];
    for (version, (operation, units, expected)) in (1..).zip(steps) {
        let after = repository
            .change(Change::new(key, operation, quantity(units)))
            .await
            .expect("applied");
        let levels = after.levels;
        let found = (levels.available(), levels.locked(), levels.reserved());
        assert_eq!(found, expected, "after {operation} of {units}");
        assert_eq!(after.version, version, "after {operation} of {units}");
        assert_eq!(repository.get(key).await.expect("read"), after);
    }
    let audit = reconciled_audit(store, key).await;
    assert_eq!((audit.log.entries, audit.log.deducted), (9, 2));
}

/// Checks each refusal and its code. The record must not change.
#[apply(on_every_repository)]
async fn a_rejected_operation_returns_its_error_code_and_changes_nothing(subject: &Subject) {
    let (repository, store) = (subject.repository(), subject.store.as_ref());
    let key = make(repository, 10).await;
    repository
        .change(Change::new(key, Lock, quantity(4)))
        .await
        .expect("locked");
    let before = repository
        .change(Change::new(key, Reserve, quantity(2)))
        .await
        .expect("reserved");
    let refusals = [
        (Lock, 7, "insufficient_stock"),
        (Unlock, 3, "insufficient_locked"),
        (Reserve, 3, "insufficient_locked"),
        (Release, 3, "insufficient_reserved"),
        (Deduct, 3, "insufficient_reserved"),
        (Add, (1 << 53) - 1, "overflow"),
        (Reset, 3, "below_committed"),
        (Lock, 0, "invalid_quantity"),
    ];
    for (operation, units, code) in refusals {
        let refused = repository
            .change(Change::new(key, operation, quantity(units)))
            .await;
        assert_eq!(
            refused.expect_err("too much").code(),
            code,
            "{operation} of {units}"
        );
    }
    assert_eq!(repository.get(key).await.expect("read"), before);
    assert_eq!(reconciled_audit(store, key).await.log.entries, 2);
}

/// Sixteen tasks buy all units of a record, through all repositories at once. No unit is sold twice
/// or lost, and every change is logged once.
#[apply(on_concurrent_repositories)]
pub(crate) async fn concurrent_buyers_buy_each_unit_of_a_record_exactly_once(subject: &Subject) {
    let (repositories, store) = (&subject.repositories, subject.store.as_ref());
    let stock = 100;
    let key = make(repositories[0].as_ref(), stock).await;
    let mut buyers = tokio::task::JoinSet::new();
    for (repository, number) in repositories.iter().cycle().zip(0..TASKS) {
        buyers.spawn(buy_out(repository.clone(), key, number));
    }
    let told = tokio::time::timeout(TIME_LIMIT, buyers.join_all())
        .await
        .expect("in time");

    let (sold, changes) = told
        .iter()
        .fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
    assert_eq!(sold, stock, "sold what there was");
    let Audit { record, log, .. } = reconciled_audit(store, key).await;
    assert_eq!(record.levels.stock(), 0, "all of it has left");
    assert_eq!(
        record.version, changes,
        "every answered change raised the version once"
    );
    assert_eq!(
        (log.entries, log.deducted),
        (changes, sold),
        "and was logged once"
    );
}

/// Buys until nothing is left. Returns the number of units and of changes.
async fn buy_out(repository: Arc<dyn StockRepository>, key: StockKey, number: u64) -> (u64, u64) {
    let (mut sold, mut changes) = (0, 0);
    let mut basket = 1 + number % 3;
    loop {
        match repository
            .change(Change::new(key, Lock, quantity(basket)))
            .await
        {
            Ok(_) => changes += 1,
            Err(RepositoryError::Rejected(Rejection::NotAllowed { .. })) => {
                // Other tasks may still put units back.
                let left: StockRecord = repository.get(key).await.expect("read");
                if left.levels.stock() == 0 {
                    return (sold, changes);
                }
                basket = 1;
                tokio::time::sleep(Duration::from_millis(2)).await;
                continue;
            }
            Err(error) => panic!("{error}: {error:?}"),
        }
        let puts_back = changes % 5 == 1;
        let rest: &[Operation] = if puts_back {
            &[Unlock]
        } else {
            &[Reserve, Deduct]
        };
        for operation in rest {
            repository
                .change(Change::new(key, *operation, quantity(basket)))
                .await
                .expect("it is ours");
            changes += 1;
        }
        sold += if puts_back { 0 } else { basket };
    }
}
