//! A hold between the end of its time and its expiry.

use std::time::Duration;

use macro_rules_attribute::apply;
use stock::internals::repository::StockRepository;
use stock::internals::store::Store;
use stock::{Change, Hold, HoldState, Operation, OrderId, PageSize};
use testkit::eventually;

use super::{Subject, on_every_repository};
use crate::support::records::{fresh_order, make, quantity, reconciled_audit, seconds};

use Operation::{Lock, Reserve};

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
