//! The tests that every repository must pass, on every store. A check panics if the repository is wrong.

#![allow(dead_code, reason = "most tests use only its helpers")]

pub(crate) mod batches;
pub(crate) mod holds;
pub(crate) mod requests;

use std::sync::Arc;
use std::time::Duration;

use stock::error::RepositoryError;
use stock::log::Audit;
use stock::operation::{Id, Operation, Quantity, StockKey};
use stock::record::StockRecord;
use stock::repository::StockRepository;
use stock::request::{Change, ExpiresIn, OrderId};
use stock::store::{self, Creation, Store};
use stock::unit_of_work::Rejection;

use Operation::{Add, Deduct, Lock, Release, Reserve, Reset, Unlock};

/// The number of tasks in a rush.
const TASKS: u64 = 16;

/// Time limit for a rush, on a slow machine with durable commits.
const PATIENCE: Duration = Duration::from_secs(120);

/// Runs every check, one after another.
///
/// # Panics
///
/// If the repository is wrong.
pub(crate) async fn check(repository: Arc<dyn StockRepository>, store: Arc<Store>) {
    records_are_made_once(repository.as_ref()).await;
    records_that_are_not_there_are_not_found(repository.as_ref()).await;
    orders_live_through_their_operations(repository.as_ref(), store.as_ref()).await;
    refusals_change_nothing(repository.as_ref(), store.as_ref()).await;
    requests::a_request_that_comes_again_gets_its_first_answer(repository.as_ref(), store.as_ref())
        .await;
    requests::a_refused_request_is_decided_anew(repository.as_ref()).await;
    requests::the_log_tells_what_was_asked_for(repository.as_ref()).await;
    holds::an_order_moves_what_it_holds(repository.as_ref(), store.as_ref()).await;
    holds::a_hold_lives_until_it_is_ended(repository.as_ref(), store.as_ref()).await;
    holds::what_is_not_paid_in_time_has_expired_beside_what_is(repository.as_ref(), store.as_ref())
        .await;
    holds::the_holds_of_an_order_are_listed(repository.as_ref()).await;
    batches::a_batch_is_done_whole_or_not_at_all(repository.as_ref(), store.as_ref()).await;
    batches::a_request_has_a_bounded_number_of_changes(repository.as_ref(), store.as_ref()).await;
    together(&[repository], store).await;
}

/// Runs the checks for several repositories of any kind on one database.
///
/// # Panics
///
/// If one of them is wrong, or they are not compatible.
pub(crate) async fn together(repositories: &[Arc<dyn StockRepository>], store: Arc<Store>) {
    requests::a_request_sent_at_once_is_carried_out_once(repositories, store.as_ref()).await;
    batches::opposite_batches_do_not_lock_each_other_out(repositories, store.as_ref()).await;
    a_rush_sells_what_there_is(repositories, store.as_ref()).await;
}

/// A second create returns the first record.
///
/// # Panics
///
/// If it does not.
pub(crate) async fn records_are_made_once(repository: &dyn StockRepository) {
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
///
/// # Panics
///
/// If it does not.
pub(crate) async fn records_that_are_not_there_are_not_found(repository: &dyn StockRepository) {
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
///
/// # Panics
///
/// If a level, the version or the log is wrong.
pub(crate) async fn orders_live_through_their_operations(
    repository: &dyn StockRepository,
    store: &Store,
) {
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
    let audit = explained(store, key).await;
    assert_eq!((audit.log.entries, audit.log.deducted), (9, 2));
}

/// Checks each refusal and its code. The record must not change.
///
/// # Panics
///
/// If something is not refused, or changes all the same.
pub(crate) async fn refusals_change_nothing(repository: &dyn StockRepository, store: &Store) {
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
    assert_eq!(explained(store, key).await.log.entries, 2);
}

/// Sixteen tasks buy all units of a record, through all repositories at once. No unit is sold twice or lost, and every
/// change is logged once.
///
/// # Panics
///
/// If it is not so.
pub(crate) async fn a_rush_sells_what_there_is(
    repositories: &[Arc<dyn StockRepository>],
    store: &Store,
) {
    let stock = 100;
    let key = make(repositories[0].as_ref(), stock).await;
    let mut buyers = tokio::task::JoinSet::new();
    for (repository, number) in repositories.iter().cycle().zip(0..TASKS) {
        buyers.spawn(buy_out(repository.clone(), key, number));
    }
    let told = tokio::time::timeout(PATIENCE, buyers.join_all())
        .await
        .expect("in time");

    let (sold, changes) = told
        .iter()
        .fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
    assert_eq!(sold, stock, "sold what there was");
    let Audit { record, log, .. } = explained(store, key).await;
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
            Err(RepositoryError::Rejected(Rejection::Refused { .. })) => {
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

/// Reads a record and its log, which must agree.
///
/// # Panics
///
/// If they do not, or there is no such record.
pub(crate) async fn explained(store: &Store, key: StockKey) -> Audit {
    let audit = store::audit(store, key)
        .await
        .expect("read")
        .expect("there");
    if let Err(discrepancy) = audit.reconcile() {
        panic!("{discrepancy}");
    }
    audit
}

/// Creates a record with this many units.
///
/// # Panics
///
/// If it cannot be made.
pub(crate) async fn make(repository: &dyn StockRepository, stock: u64) -> StockKey {
    let key = fresh_key();
    let product = Id::new(1).expect("small");
    repository
        .create(product, key, quantity(stock))
        .await
        .expect("created");
    key
}

/// A new key. Other tests may share the database.
///
/// # Panics
///
/// Never.
#[must_use]
pub(crate) fn fresh_key() -> StockKey {
    StockKey::new(rand::random_range(0..1 << 53), 0).expect("below the limit")
}

/// A quantity of this many units.
///
/// # Panics
///
/// Above 2^53 − 1.
#[must_use]
pub(crate) fn quantity(units: u64) -> Quantity {
    Quantity::new(units).expect("below the limit")
}

/// The id of a new order.
///
/// # Panics
///
/// Never.
#[must_use]
pub(crate) fn fresh_order() -> OrderId {
    OrderId::new(&format!("order-{:016x}", rand::random::<u64>())).expect("short")
}

/// An expiry in this many seconds.
///
/// # Panics
///
/// For zero, and above ten years.
#[must_use]
pub(crate) fn seconds(seconds: u64) -> ExpiresIn {
    ExpiresIn::seconds(seconds).expect("allowed")
}
