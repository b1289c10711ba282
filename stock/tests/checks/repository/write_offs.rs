//! Removals, units that must stay, reasons and references.

use macro_rules_attribute::apply;
use stock::{Change, Operation, PageSize, Reason, Reference, Request};

use super::{Subject, on_every_repository};
use crate::support::records::{
    fresh_order, levels_of, lock, make, make_in_warehouses, quantity, reconciled_audit,
};

/// Five units, of which four are paid, and only three are on the shelf. The refusal of the count
/// names the way out.
#[apply(on_every_repository)]
async fn a_write_off_removes_available_units_but_never_those_held_by_orders(subject: &Subject) {
    let repository = subject.repository();
    let (key, order) = (make(repository, 5).await, fresh_order());
    let of_order =
        |operation, units| Change::new(key, operation, quantity(units)).order(order.clone());
    for operation in [Operation::Lock, Operation::Reserve] {
        repository
            .change(of_order(operation, 4))
            .await
            .expect("paid");
    }
    let count = Change::new(key, Operation::Reset, quantity(3));
    let advice = repository
        .change(count.clone())
        .await
        .expect_err("too few")
        .to_string();
    assert!(
        advice.contains("`remove` the available")
            && advice.contains("`release` orders in the same basket as the count"),
        "{advice}"
    );

    let error = repository
        .change(Change::remove(key, quantity(2)))
        .await
        .expect_err("paid units");
    assert_eq!(error.code(), "insufficient_stock");
    let removed = repository
        .apply(Request::one(Change::remove(key, quantity(1))))
        .await;
    assert_eq!(levels_of(&removed.expect("removed")), [(0, 0, 4)]);
    let log = subject.store.logs(key, None, PageSize::default()).await;
    let entry = log.expect("listed").items.remove(0).entry;
    assert_eq!(
        (entry.action, entry.quantity),
        (Operation::Reset, quantity(4))
    );

    let basket = Request::batch(vec![of_order(Operation::Release, 1), count]);
    let counted = repository.apply(basket).await;
    assert_eq!(
        levels_of(&counted.expect("counted")).last(),
        Some(&(0, 0, 3))
    );
    reconciled_audit(&subject.store, key).await;
}

/// A transfer is all or nothing. Its repeat is compared with everything that it asked for.
#[apply(on_every_repository)]
async fn a_transfer_between_warehouses_is_atomic_and_idempotent(subject: &Subject) {
    let repository = subject.repository();
    let [from, to] = make_in_warehouses(repository, [6, 0]).await;
    let reason = Reason::new(&"📦".repeat(32)).expect("short enough");
    let reference = Reference::new("LS 7 'ä\" \\ ?").expect("short");
    let add = Change::new(to, Operation::Add, quantity(3))
        .reason(reason)
        .reference(reference);
    let remove = Change::remove(from, quantity(3));
    let too_much = Request::batch(vec![add.clone(), Change::remove(from, quantity(7))]);
    assert_eq!(
        repository
            .apply(too_much)
            .await
            .expect_err("too much")
            .code(),
        "insufficient_stock"
    );

    let transfer = Request::batch(vec![remove.clone(), add.clone()]);
    let first = repository.apply(transfer.clone()).await.expect("moved");
    assert_eq!(levels_of(&first), [(3, 0, 0), (3, 0, 0)]);
    let send = |changes: [Change; 2]| {
        repository.apply(Request::batch(changes.into()).id(transfer.request_id.clone()))
    };
    let removed = Reason::new("removed").expect("short");
    for same in [remove.clone(), remove.clone().reason(removed.clone())] {
        let again = send([same, add.clone()]).await.expect("answered");
        assert_eq!((again.replayed, &again.records), (true, &first.records));
    }
    let mut without_reference = add.clone();
    without_reference.reference = None;
    for other in [
        [
            Change::new(from, Operation::Reset, quantity(3)).reason(removed),
            add.clone(),
        ],
        [Change::remove(from, quantity(2)), add],
        [remove, without_reference],
    ] {
        assert_eq!(
            send(other).await.expect_err("another request").code(),
            "request_conflict"
        );
    }
    for key in [from, to] {
        assert_eq!(reconciled_audit(&subject.store, key).await.log.entries, 1);
    }
}

/// A lock is refused if fewer units than `keep` would stay available.
#[apply(on_every_repository)]
async fn locking_units_is_rejected_if_fewer_than_keep_would_stay_available(subject: &Subject) {
    let repository = subject.repository();
    let key = make(repository, 8).await;
    repository.change(lock(key, 1)).await.expect("locked");
    let error = repository
        .change(lock(key, 3).keep(quantity(5)))
        .await
        .expect_err("four would stay");
    assert_eq!(error.code(), "insufficient_stock");
    assert!(
        error
            .to_string()
            .contains("7 available, of which 5 must stay"),
        "{error}"
    );
    let request = Request::one(lock(key, 2).keep(quantity(5)));
    for replayed in [false, true] {
        let answer = repository.apply(request.clone()).await.expect("five stay");
        assert_eq!(
            (answer.replayed, levels_of(&answer)),
            (replayed, vec![(5, 3, 0)])
        );
    }
    let other = Request::one(lock(key, 2).keep(quantity(1))).id(request.request_id);
    assert_eq!(
        repository
            .apply(other)
            .await
            .expect_err("another request")
            .code(),
        "request_conflict"
    );
}
