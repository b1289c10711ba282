//! Requests for whole orders.

mod lines;
mod retries;

use std::sync::{Arc, Mutex};

use macro_rules_attribute::apply;
use stock::internals::repository::RepositoryError;
use stock::internals::repository::{BoxFuture, Job, JobResult, StockRepository};
use stock::internals::store::Store;
use stock::{Answer, Change, Held, Hold, Operation, OrderId, PageSize, Request, StockKey};

use super::{Subject, on_every_repository};
use crate::support::orders::{Step, lock_lines};
use crate::support::records::{
    fresh_order, levels_of, lock, make_in_warehouses, quantity, reconciled_audit, seconds,
};

/// An order of a test, with the repository that gets its requests.
struct Order<'a> {
    repository: &'a dyn StockRepository,
    id: OrderId,
}

impl<'a> Order<'a> {
    fn new(subject: &'a Subject) -> Self {
        Self {
            repository: subject.repository(),
            id: fresh_order(),
        }
    }

    fn request(&self, verb: Step) -> Request {
        verb.of(&self.id)
    }

    async fn done(&self, verb: Step) -> Answer {
        let answer = self.repository.apply_order(self.request(verb)).await;
        answer.expect("carried out")
    }

    async fn refused(&self, verb: Step) -> RepositoryError {
        let answer = self.repository.apply_order(self.request(verb)).await;
        answer.expect_err("refused")
    }

    async fn hold(&self, key: StockKey) -> Hold {
        let store = self.repository.store();
        let holds = store
            .order_holds(&self.id, None, None, PageSize::default())
            .await;
        let mut holds = holds.expect("listed").items.into_iter();
        holds.find(|hold| hold.key == key).expect("a hold")
    }

    /// Unlocks the hold as the expiry does when its time has passed.
    async fn expire(&self, key: StockKey) {
        let request = self.hold(key).await.expire().expect("it has a time");
        self.repository.apply(request).await.expect("unlocked");
    }
}

/// Two records in the order of their keys.
async fn two_records(subject: &Subject, stock: u64) -> [StockKey; 2] {
    make_in_warehouses(subject.repository(), [stock; 2]).await
}

fn keys_of(answer: &Answer) -> Vec<StockKey> {
    answer.records.iter().map(|record| record.key).collect()
}

/// Each verb moves all units of the order in the state that it takes from, and none of another
/// order.
#[apply(on_every_repository)]
async fn paying_shipping_unlocking_or_refunding_an_order_moves_all_its_units(subject: &Subject) {
    let [a, b] = two_records(subject, 10).await;
    let (order, other) = (Order::new(subject), Order::new(subject));
    other.done(lock_lines(&[(a, 1)])).await;
    assert_eq!(order.refused(Step::RESERVE).await.code(), "hold_not_found");
    let too_many = order.refused(lock_lines(&[(a, 1), (b, 11)])).await;
    assert_eq!(too_many.code(), "insufficient_stock");

    let placed = order.done(lock_lines(&[(b, 3), (a, 1), (a, 1)])).await;
    assert_eq!(levels_of(&placed), [(7, 3, 0), (8, 2, 0), (7, 3, 0)]);
    assert_eq!(order.refused(Step::DEDUCT).await.code(), "hold_not_found");
    let paid = order.done(Step::RESERVE).await;
    assert_eq!(keys_of(&paid), [a, b]);
    assert_eq!(levels_of(&paid), [(7, 1, 2), (7, 0, 3)]);
    assert_eq!(order.refused(Step::UNLOCK).await.code(), "hold_not_found");

    order.done(lock_lines(&[(b, 4)])).await;
    assert_eq!(
        levels_of(&order.done(Step::DEDUCT).await),
        [(7, 1, 0), (3, 4, 0)]
    );
    assert_eq!(order.refused(Step::RELEASE).await.code(), "hold_not_found");
    assert_eq!(levels_of(&order.done(Step::UNLOCK).await), [(7, 0, 0)]);

    other.done(Step::RESERVE).await;
    assert_eq!(levels_of(&other.done(Step::RELEASE).await), [(8, 0, 0)]);
    for key in [a, b] {
        assert_eq!(
            reconciled_audit(&subject.store, key).await.holds,
            Held::default()
        );
    }
}

/// An order that has lost a hold cannot be extended or paid without lines, whatever it locks since.
#[apply(on_every_repository)]
async fn an_order_with_an_expired_hold_is_not_paid_in_part(subject: &Subject) {
    let [a, b, c] = make_in_warehouses(subject.repository(), [10; 3]).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(a, 1), (b, 2)])).await;
    order.expire(a).await;
    for verb in [Step::RESERVE, Step::extend(60)] {
        assert_eq!(order.refused(verb).await.code(), "hold_expired");
    }
    let single = lock(c, 3).order(order.id.clone());
    order.repository.change(single).await.expect("locked");
    let extended = order.refused(Step::extend(60)).await;
    assert_eq!(extended.code(), "hold_expired");
    let again = order.request(lock_lines(&[(b, 1)]));
    let first = order
        .repository
        .apply_order(again.clone())
        .await
        .expect("locked");
    order.expire(b).await;
    let repeated = order.repository.apply_order(again).await.expect("answered");
    assert_eq!((repeated.replayed, repeated.records), (true, first.records));
    assert_eq!(order.refused(Step::RESERVE).await.code(), "hold_expired");
    order.done(lock_lines(&[(c, 1)])).await;
    assert_eq!(order.refused(Step::RESERVE).await.code(), "hold_expired");
    order.done(lock_lines(&[(c, 2)])).await;
    assert_eq!(order.refused(Step::RESERVE).await.code(), "hold_expired");
    assert_eq!(levels_of(&order.done(Step::UNLOCK).await), [(10, 0, 0)]);

    let cancelled = Order::new(subject);
    cancelled.done(lock_lines(&[(a, 1), (b, 2)])).await;
    cancelled.expire(a).await;
    assert_eq!(keys_of(&cancelled.done(Step::UNLOCK).await), [b]);

    let late = Order::new(subject);
    late.done(lock_lines(&[(a, 1)])).await;
    late.expire(a).await;
    for verb in [Step::UNLOCK, Step::RELEASE, Step::DEDUCT] {
        let error = late.refused(verb).await;
        assert_eq!(error.code(), "hold_expired");
        assert!(error.to_string().contains("already been freed"), "{error}");
    }
    for key in [a, b, c] {
        reconciled_audit(&subject.store, key).await;
    }
}

/// An extension sets the time of locked units, also to a shorter one and for a sold-out article. No
/// unit moves.
#[apply(on_every_repository)]
async fn extending_an_order_changes_its_expiry_and_moves_no_units(subject: &Subject) {
    let [sold_out, paid] = two_records(subject, 2).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(paid, 1)])).await;
    order.done(Step::RESERVE).await;
    assert_eq!(
        order.refused(Step::extend(60)).await.code(),
        "hold_not_found"
    );
    order.done(lock_lines(&[(sold_out, 2)])).await;
    let placed = order.hold(sold_out).await;

    assert_eq!(
        levels_of(&order.done(Step::extend(90_000)).await),
        [(0, 2, 0)]
    );
    assert!(order.hold(sold_out).await.ends_at() > placed.ends_at());
    let stale = order
        .repository
        .apply(placed.expire().expect("it has a time"))
        .await;
    assert_eq!(stale.expect_err("extended").code(), "hold_changed");
    order.done(Step::extend(600)).await;
    assert!(order.hold(sold_out).await.ends_at() < placed.ends_at());

    let log = subject
        .store
        .logs(sold_out, None, PageSize::default())
        .await;
    let entry = log.expect("listed").items.remove(0).entry;
    assert_eq!(
        (entry.action, entry.quantity),
        (Operation::Lock, quantity(0))
    );
    assert_eq!(
        (entry.before, entry.expires_in),
        (entry.after, Some(seconds(600)))
    );
    assert_eq!(
        reconciled_audit(&subject.store, sold_out).await.log.entries,
        3
    );
    assert_eq!(order.hold(paid).await.ends_at(), None);
}

#[apply(on_every_repository)]
async fn replacing_a_cart_swaps_its_holds_and_cancelling_frees_all_its_units(subject: &Subject) {
    let [a, b] = two_records(subject, 10).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(a, 2), (b, 1)])).await;
    let cart = order.request(lock_lines(&[(b, 10)]).replace());
    let replaced = subject.repositories[0].apply_order(cart).await;
    assert_eq!(
        levels_of(&replaced.expect("replaced")),
        [(0, 10, 0), (10, 0, 0)]
    );
    order.done(Step::RESERVE).await;
    order.done(lock_lines(&[(a, 1)])).await;
    let cancelled = subject.repositories[0]
        .apply_order(order.request(Step::CANCEL))
        .await;
    assert_eq!(levels_of(&cancelled.expect("cancelled")), [(10, 0, 0); 2]);
}

/// Makes one change just before the first request that it passes on.
#[derive(Debug)]
struct Overtaken {
    repository: Arc<dyn StockRepository>,
    by: Mutex<Option<Change>>,
}

impl StockRepository for Overtaken {
    fn store(&self) -> &Arc<Store> {
        self.repository.store()
    }

    fn run(&self, job: Job) -> BoxFuture<'_, JobResult> {
        let change = self.by.lock().expect("not poisoned").take();
        Box::pin(async move {
            if let Some(change) = change {
                self.repository.change(change).await?;
            }
            self.repository.run(job).await
        })
    }
}

/// The order gets another record after its holds were read, and before their rows are locked.
#[apply(on_every_repository)]
async fn paying_an_order_includes_a_hold_that_was_added_concurrently(subject: &Subject) {
    let [a, b] = two_records(subject, 10).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(a, 1)])).await;
    let overtaken = Overtaken {
        repository: subject.repositories[0].clone(),
        by: Mutex::new(Some(lock(b, 2).order(order.id.clone()))),
    };
    let paid = overtaken.apply_order(order.request(Step::RESERVE)).await;
    assert_eq!(levels_of(&paid.expect("paid")), [(9, 0, 1), (8, 0, 2)]);
}
