//! The rules for holds.

use std::time::Duration;

use macro_rules_attribute::apply;
use stock::internals::repository::StockRepository;
use stock::internals::store::Store;
use stock::{Change, Held, Hold, HoldState, Operation, OrderId, PageSize};
use testkit::eventually;

use super::{Subject, on_every_repository};
use crate::support::records::{fresh_order, make, quantity, reconciled_audit, seconds};

use Operation::{Add, Deduct, Lock, Release, Reserve, Reset, Unlock};

/// An operation with units and an order, and the expected result: the order's locked and reserved
/// units, or an error code.
type Step<'a> = (
    Operation,
    u64,
    Option<&'a OrderId>,
    Result<(u64, u64), &'static str>,
);

/// An order moves only the units that it holds, and other operations cannot take them.
#[apply(on_every_repository)]
async fn an_order_moves_only_its_own_units_and_other_requests_cannot_take_them(subject: &Subject) {
    let (repository, store) = (subject.repository(), subject.store.as_ref());
    let key = make(repository, 20).await;
    let (mine, other) = (fresh_order(), fresh_order());
    // Five units without an order, of which two are paid.
    repository
        .change(Change::new(key, Lock, quantity(5)))
        .await
        .expect("locked");
    repository
        .change(Change::new(key, Reserve, quantity(2)))
        .await
        .expect("reserved");
    let (me, them) = (Some(&mine), Some(&other));
    let steps: [Step<'_>; 22] = [
        (Unlock, 1, me, Err("hold_not_found")),
        (Lock, 4, me, Ok((4, 0))),
        (Lock, 2, me, Ok((6, 0))),
        (Lock, 3, them, Ok((3, 0))),
        (Unlock, 4, None, Err("insufficient_locked")),
        (Reserve, 4, None, Err("insufficient_locked")),
        (Unlock, 7, me, Err("hold_exceeded")),
        (Reserve, 7, me, Err("hold_exceeded")),
        (Release, 1, me, Err("hold_exceeded")),
        (Unlock, 1, me, Ok((5, 0))),
        (Reserve, 4, me, Ok((1, 4))),
        (Release, 3, None, Err("insufficient_reserved")),
        (Deduct, 3, None, Err("insufficient_reserved")),
        (Deduct, 5, me, Err("hold_exceeded")),
        (Release, 1, me, Ok((1, 3))),
        (Reserve, 1, me, Ok((0, 4))),
        (Reset, 11, None, Err("below_committed")),
        (Add, 1, me, Ok((0, 4))),
        (Reset, 15, me, Ok((0, 4))),
        (Deduct, 4, me, Ok((0, 0))),
        (Deduct, 1, me, Err("hold_exceeded")),
        (Lock, 1, me, Ok((1, 0))),
    ];
    for (operation, units, order, expected) in steps {
        let mut change = Change::new(key, operation, quantity(units));
        change.order_id = order.cloned();
        let done = repository.change(change).await;
        match (done, expected) {
            (Ok(_), Ok((locked, reserved))) => {
                let hold = hold_of(repository, order.expect("an order")).await;
                assert_eq!(
                    hold.held,
                    Held { locked, reserved },
                    "after {operation} of {units}"
                );
                assert_eq!(
                    hold.state == HoldState::Open,
                    locked + reserved > 0,
                    "{hold:?}"
                );
            }
            (Err(error), Err(code)) => {
                assert_eq!(error.code(), code, "{operation} of {units}: {error:?}");
            }
            (done, expected) => {
                panic!("{operation} of {units} for {order:?}: {done:?}, not {expected:?}")
            }
        }
        reconciled_audit(store, key).await;
    }
    // Units without an order can be moved by any request.
    repository
        .change(Change::new(key, Unlock, quantity(3)))
        .await
        .expect("no order holds them");
    repository
        .change(Change::new(key, Deduct, quantity(2)))
        .await
        .expect("no order holds them");
    assert_eq!(
        reconciled_audit(store, key).await.holds,
        Held {
            locked: 4,
            reserved: 0
        }
    );
}

/// An expired hold stays until it is unlocked. A payment that comes earlier counts, and a later one
/// is refused. Unlocking it again, or after it has changed, does nothing.
#[apply(on_every_repository)]
async fn an_overdue_hold_can_be_paid_or_extended_until_the_expiry_unlocks_it(subject: &Subject) {
    let (repository, store) = (subject.repository(), subject.store.as_ref());
    let key = make(repository, 10).await;
    let (paid, late, prolonged) = (fresh_order(), fresh_order(), fresh_order());
    let lock = |order: &OrderId, expiry| {
        Change::new(key, Lock, quantity(2))
            .order(order.clone())
            .expires_in(expiry)
    };

    for order in [&paid, &late, &prolonged] {
        repository
            .change(lock(order, seconds(1)))
            .await
            .expect("locked");
    }
    let unpaid = Change::new(key, Lock, quantity(1)).order(fresh_order());
    repository
        .change(unpaid)
        .await
        .expect("locked, for as long as it takes");

    let orders = [&paid, &late, &prolonged];
    eventually(async || expired(store, &orders).await.len() == 3).await;
    let listed = expired(store, &orders).await;
    // The record was created before the holds. Both times are from the clock of the database.
    let log = store
        .logs(key, None, PageSize::default())
        .await
        .expect("listed");
    let earliest = log.items.last().expect("its creation").created_at + Duration::from_secs(1);
    assert!(
        listed.iter().all(|hold| hold.ends_at() >= Some(earliest)),
        "a second is not over: {listed:?}"
    );
    repository
        .change(Change::new(key, Reserve, quantity(2)).order(paid.clone()))
        .await
        .expect("not ended yet");
    repository
        .change(lock(&prolonged, seconds(600)))
        .await
        .expect("locked");

    let mut outcomes = Vec::new();
    for hold in listed.iter().chain(&listed) {
        let request = hold.expire().expect("it ends");
        match repository.apply(request).await {
            Ok(answer) => outcomes.push((&hold.order_id, answer.replayed)),
            Err(error) => assert_eq!(error.code(), "hold_changed", "{error:?}"),
        }
    }
    assert_eq!(outcomes, [(&late, false), (&late, true)]);
    assert!(expired(store, &[&paid, &late, &prolonged]).await.is_empty());
    assert_eq!(hold_of(repository, &late).await.state, HoldState::Expired);
    let error = repository
        .change(Change::new(key, Reserve, quantity(2)).order(late.clone()))
        .await
        .expect_err("ended");
    assert_eq!(error.code(), "hold_expired");
    let levels = repository.get(key).await.expect("read").levels;
    assert_eq!(
        (levels.available(), levels.locked(), levels.reserved()),
        (3, 5, 2)
    );
    repository
        .change(lock(&late, seconds(600)))
        .await
        .expect("it may begin anew");
    reconciled_audit(store, key).await;
}

/// An order has paid for some of its locked units, and the rest has expired. The order keeps the
/// paid units. For the others it gets the error that they have expired, until it locks again.
#[apply(on_every_repository)]
async fn a_partly_paid_hold_loses_only_its_unpaid_units_when_it_expires(subject: &Subject) {
    let (repository, store) = (subject.repository(), subject.store.as_ref());
    let (key, order) = (make(repository, 10).await, fresh_order());
    let change =
        |operation, units| Change::new(key, operation, quantity(units)).order(order.clone());
    repository
        .change(change(Lock, 5).expires_in(seconds(1)))
        .await
        .expect("locked");
    repository.change(change(Reserve, 2)).await.expect("paid");
    eventually(async || !expired(store, &[&order]).await.is_empty()).await;
    let hold = expired(store, &[&order])
        .await
        .pop()
        .expect("it has expired");
    let refused = async |operation, units| {
        repository
            .change(change(operation, units))
            .await
            .expect_err("too much")
            .code()
    };
    assert_eq!(
        refused(Reserve, 4).await,
        "hold_exceeded",
        "the hold has not been unlocked"
    );
    repository
        .apply(hold.expire().expect("it ends"))
        .await
        .expect("ended");
    for operation in [Reserve, Unlock] {
        assert_eq!(refused(operation, 3).await, "hold_expired");
    }
    assert_eq!(
        refused(Release, 3).await,
        "hold_exceeded",
        "what was paid for does not expire"
    );
    repository
        .change(change(Release, 1))
        .await
        .expect("paid for");
    assert_eq!(
        refused(Reserve, 1).await,
        "hold_expired",
        "it is still what has happened"
    );
    repository
        .change(change(Deduct, 1))
        .await
        .expect("paid for");
    assert_eq!(
        refused(Reserve, 1).await,
        "hold_expired",
        "also when nothing is left"
    );
    assert_eq!(refused(Deduct, 1).await, "hold_exceeded");
    repository.change(change(Lock, 1)).await.expect("anew");
    assert_eq!(
        refused(Reserve, 2).await,
        "hold_expired",
        "a lock does not undo the expiry"
    );
    repository.change(change(Reserve, 1)).await.expect("paid");
    let hold = hold_of(repository, &order).await;
    assert_eq!(
        (hold.held, hold.state, hold.lapsed),
        (
            Held {
                locked: 0,
                reserved: 1
            },
            HoldState::Open,
            true
        )
    );
    reconciled_audit(store, key).await;
}

/// Lists an order's holds of several records, newest first.
#[apply(on_every_repository)]
async fn the_holds_of_an_order_are_listed_in_pages_newest_first(subject: &Subject) {
    let repository = subject.repository();
    let (order, size) = (fresh_order(), PageSize::clamped(2));
    let mut keys = Vec::new();
    for _ in 0..3 {
        let key = make(repository, 1).await;
        repository
            .change(Change::new(key, Lock, quantity(1)).order(order.clone()))
            .await
            .expect("locked");
        keys.insert(0, key);
    }
    let first = repository
        .store()
        .order_holds(&order, None, None, size)
        .await
        .expect("listed");
    let second = repository
        .store()
        .order_holds(&order, None, first.next, size)
        .await
        .expect("listed");
    let found: Vec<_> = first
        .items
        .iter()
        .chain(&second.items)
        .map(|hold| hold.key)
        .collect();
    assert_eq!((found, second.next), (keys, None));
}

async fn hold_of(repository: &dyn StockRepository, order: &OrderId) -> Hold {
    let holds = repository
        .store()
        .order_holds(order, None, None, PageSize::default())
        .await
        .expect("listed");
    holds.items.into_iter().next().expect("a hold")
}

/// The expired holds of these orders. Other tests may share the database.
async fn expired(store: &Store, orders: &[&OrderId]) -> Vec<Hold> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let page = store
            .due_holds(after, PageSize::clamped(2))
            .await
            .expect("listed");
        found.extend(
            page.items
                .into_iter()
                .filter(|hold| orders.contains(&&hold.order_id)),
        );
        if page.next.is_none() {
            return found;
        }
        after = page.next;
    }
}
