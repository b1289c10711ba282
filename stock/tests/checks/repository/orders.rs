//! Requests for whole orders.

use std::sync::{Arc, Mutex};

use macro_rules_attribute::apply;
use stock::error::RepositoryError;
use stock::hold::{Held, Hold};
use stock::note::Reason;
use stock::operation::{Operation, StockKey};
use stock::order::{OrderLine, OrderRequest, Verb};
use stock::repository::{BoxFuture, StockRepository};
use stock::request::{Change, OrderId, Request};
use stock::store::{PageSize, Store};
use stock::unit_of_work::Answer;

use super::{Subject, on_concurrent_repositories, on_every_repository};
use crate::support::records::{
    explained, fresh_key, fresh_order, levels_of, lock, lock_lines, make, make_in_warehouses,
    quantity, seconds,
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

    fn request(&self, verb: Verb) -> OrderRequest {
        OrderRequest::new(self.id.clone(), verb)
    }

    async fn done(&self, verb: Verb) -> Answer {
        let answer = self.repository.apply_order(self.request(verb)).await;
        answer.expect("carried out")
    }

    async fn refused(&self, verb: Verb) -> RepositoryError {
        let answer = self.repository.apply_order(self.request(verb)).await;
        answer.expect_err("refused")
    }

    async fn hold(&self, key: StockKey) -> Hold {
        let store = self.repository.store();
        let holds = store.holds(&self.id, None, PageSize::default()).await;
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

/// Each verb moves all units of the order in the state that it takes from, and none of another order.
#[apply(on_every_repository)]
async fn a_whole_order_is_paid_shipped_cancelled_and_refunded(subject: &Subject) {
    let [a, b] = two_records(subject, 10).await;
    let (order, other) = (Order::new(subject), Order::new(subject));
    other.done(lock_lines(&[(a, 1)])).await;
    assert_eq!(order.refused(Verb::Reserve).await.code(), "hold_not_found");
    let too_many = order.refused(lock_lines(&[(a, 1), (b, 11)])).await;
    assert_eq!(too_many.code(), "insufficient_stock");

    let placed = order.done(lock_lines(&[(b, 3), (a, 1), (a, 1)])).await;
    assert_eq!(levels_of(&placed), [(7, 3, 0), (8, 2, 0), (7, 3, 0)]);
    assert_eq!(order.refused(Verb::Deduct).await.code(), "hold_not_found");
    let paid = order.done(Verb::Reserve).await;
    assert_eq!(keys_of(&paid), [a, b]);
    assert_eq!(levels_of(&paid), [(7, 1, 2), (7, 0, 3)]);
    assert_eq!(order.refused(Verb::Unlock).await.code(), "hold_not_found");

    order.done(lock_lines(&[(b, 4)])).await;
    assert_eq!(
        levels_of(&order.done(Verb::Deduct).await),
        [(7, 1, 0), (3, 4, 0)]
    );
    assert_eq!(order.refused(Verb::Release).await.code(), "hold_not_found");
    assert_eq!(levels_of(&order.done(Verb::Unlock).await), [(7, 0, 0)]);

    other.done(Verb::Reserve).await;
    assert_eq!(levels_of(&other.done(Verb::Release).await), [(8, 0, 0)]);
    for key in [a, b] {
        assert_eq!(explained(&subject.store, key).await.holds, Held::default());
    }
}

/// An order that has lost a hold cannot be paid or extended, until it is locked again.
#[apply(on_every_repository)]
async fn an_order_with_an_expired_hold_is_not_paid_in_part(subject: &Subject) {
    let [a, b, c] = make_in_warehouses(subject.repository(), [10; 3]).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(a, 1), (b, 2)])).await;
    order.expire(a).await;
    // Only the lock of the whole order says that the client knows of the expiry.
    let single = lock(c, 3).order(order.id.clone());
    order.repository.change(single).await.expect("locked");
    for verb in [Verb::Reserve, Verb::Extend(seconds(60))] {
        assert_eq!(order.refused(verb).await.code(), "hold_expired");
    }
    let again = order.request(lock_lines(&[(b, 1)]));
    let first = order
        .repository
        .apply_order(again.clone())
        .await
        .expect("locked");
    order.expire(b).await;
    let repeated = order.repository.apply_order(again).await.expect("answered");
    assert_eq!((repeated.replayed, repeated.records), (true, first.records));
    assert_eq!(order.refused(Verb::Reserve).await.code(), "hold_expired");
    order.done(lock_lines(&[(c, 1)])).await;
    assert_eq!(levels_of(&order.done(Verb::Reserve).await), [(6, 0, 4)]);

    let cancelled = Order::new(subject);
    cancelled.done(lock_lines(&[(a, 1), (b, 2)])).await;
    cancelled.expire(a).await;
    assert_eq!(keys_of(&cancelled.done(Verb::Unlock).await), [b]);

    let late = Order::new(subject);
    late.done(lock_lines(&[(a, 1)])).await;
    late.expire(a).await;
    for verb in [Verb::Unlock, Verb::Release, Verb::Deduct] {
        let error = late.refused(verb).await;
        assert_eq!(error.code(), "hold_expired");
        assert!(error.to_string().contains("free already"), "{error}");
    }
    for key in [a, b, c] {
        explained(&subject.store, key).await;
    }
}

/// An extension sets the time of locked units, also to a shorter one and for a sold-out article. No unit moves.
#[apply(on_every_repository)]
async fn an_order_is_extended_without_moving_units(subject: &Subject) {
    let [sold_out, paid] = two_records(subject, 2).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(paid, 1)])).await;
    order.done(Verb::Reserve).await;
    assert_eq!(
        order.refused(Verb::Extend(seconds(60))).await.code(),
        "hold_not_found"
    );
    order.done(lock_lines(&[(sold_out, 2)])).await;
    let placed = order.hold(sold_out).await;

    assert_eq!(
        levels_of(&order.done(Verb::Extend(seconds(90_000))).await),
        [(0, 2, 0)]
    );
    assert!(order.hold(sold_out).await.ends_at() > placed.ends_at());
    let stale = order
        .repository
        .apply(placed.expire().expect("it has a time"))
        .await;
    assert_eq!(stale.expect_err("extended").code(), "hold_changed");
    order.done(Verb::Extend(seconds(600))).await;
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
    assert_eq!(explained(&subject.store, sold_out).await.log.entries, 3);
    assert_eq!(order.hold(paid).await.ends_at(), None);
}

/// The first warehouse with the whole quantity gets the hold. A repeat is never decided again.
#[apply(on_every_repository)]
async fn a_line_goes_to_the_first_warehouse_that_has_it(subject: &Subject) {
    let repository = subject.repository();
    let [near, middle, far] = make_in_warehouses(repository, [2, 6, 9]).await;
    let missing = StockKey::new(near.variant_id.get(), 77).expect("small");
    let line = |units| {
        let warehouses = [missing, near, middle, far].map(|key| key.warehouse_id);
        OrderLine::new(near, quantity(units)).warehouses(warehouses)
    };
    let lines = |lines: &[OrderLine]| Verb::Lock {
        lines: lines.into(),
        expires_in: None,
    };
    let order = Order::new(subject);
    let error = order.refused(lines(&[line(10)])).await;
    assert_eq!(error.code(), "insufficient_stock", "lines are not split");
    assert!(error.to_string().contains("more than 9"), "{error}");
    let nowhere = OrderLine::new(fresh_key(), quantity(1)).warehouses(line(1).warehouse_ids);
    assert_eq!(order.refused(lines(&[nowhere])).await.code(), "not_found");

    let request = order.request(lines(&[line(4), line(3), line(1).keep(quantity(5))]));
    let first = repository
        .apply_order(request.clone())
        .await
        .expect("locked");
    assert_eq!(keys_of(&first), [middle, far, far]);
    assert_eq!(levels_of(&first)[2], (5, 4, 0));
    let delivery = Change::new(near, Operation::Add, quantity(50));
    repository.change(delivery).await.expect("added");
    let again = repository
        .apply_order(request.clone())
        .await
        .expect("answered");
    assert_eq!((again.replayed, again.records), (true, first.records));

    let reversed = line(4).warehouses([far, middle].map(|key| key.warehouse_id));
    for other in [
        [line(4), line(3), line(1)],
        [reversed, line(3), line(1).keep(quantity(5))],
    ] {
        let other = order.request(lines(&other)).id(request.request_id.clone());
        let error = repository
            .apply_order(other)
            .await
            .expect_err("another request");
        assert_eq!(error.code(), "request_conflict");
    }
    assert_eq!(explained(&subject.store, near).await.holds, Held::default());
}

/// A repeated request moves nothing, even if the order has changed since. Another request under the id is a conflict.
#[apply(on_every_repository)]
async fn a_repeated_verb_gets_its_first_answer(subject: &Subject) {
    let repository = subject.repository();
    let [a, b] = two_records(subject, 10).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(a, 2)])).await;
    let pay = order.request(Verb::Reserve);
    let first = repository.apply_order(pay.clone()).await.expect("paid");
    for more in [None, Some(b), Some(a)] {
        if let Some(key) = more {
            order.done(lock_lines(&[(key, 1)])).await;
        }
        let again = repository.apply_order(pay.clone()).await.expect("answered");
        assert_eq!((again.replayed, &again.records), (true, &first.records));
    }

    let mut with_reason = pay.clone();
    with_reason.reason = Some(Reason::new("paid").expect("short"));
    for other in [
        with_reason,
        order.request(Verb::Unlock),
        order.request(Verb::Extend(seconds(60))),
        Order::new(subject).request(Verb::Reserve),
    ] {
        let other = repository
            .apply_order(other.id(pay.request_id.clone()))
            .await;
        assert_eq!(
            other.expect_err("another request").code(),
            "request_conflict"
        );
    }
    let same_units = Change::new(a, Operation::Reserve, quantity(2)).order(order.id.clone());
    let other = repository
        .apply(Request::one(same_units).id(pay.request_id))
        .await;
    assert_eq!(
        other.expect_err("another request").code(),
        "request_conflict"
    );
    assert_eq!(explained(&subject.store, a).await.log.entries, 3);
    assert_eq!(explained(&subject.store, b).await.log.entries, 1);
}

/// A payment with lines locks what the order has lost, within the limit that the order keeps, and only once.
#[apply(on_every_repository)]
async fn a_late_payment_obeys_the_limit_and_its_units_are_shipped_and_returned(subject: &Subject) {
    let [a, b] = two_records(subject, 10).await;
    let [order, other] = [Order::new(subject), Order::new(subject)];
    let place = async |order: &Order<'_>, key| {
        let mut line = OrderLine::new(key, quantity(2));
        line.limit = Some(quantity(3));
        let mut request = order.request(Verb::Lock {
            lines: vec![line],
            expires_in: Some(seconds(3_600)),
        });
        request.customer = Some("ann".to_owned());
        subject.repository().apply_order(request).await
    };
    let send = async |verb, units| {
        let mut request = order.request(verb);
        request.lines = Some(vec![OrderLine::new(a, quantity(units)).warehouses([])]);
        subject.repository().apply_order(request).await
    };
    let is_limit = |error: RepositoryError| error.to_string().contains("the limit is 3");

    place(&order, a).await.expect("locked");
    assert!(place(&other, b).await.is_err_and(is_limit));
    order.expire(a).await;
    place(&other, b).await.expect("locked");
    assert!(send(Verb::Reserve, 2).await.is_err_and(is_limit));
    other.done(Verb::Unlock).await;
    let paid = send(Verb::Reserve, 2).await.expect("paid");
    assert_eq!(levels_of(&paid), [(8, 2, 0), (8, 0, 2)]);
    let twice = send(Verb::Reserve, 2).await.expect_err("paid");
    assert_eq!(twice.code(), "hold_exceeded");
    assert!(is_limit(order.refused(lock_lines(&[(b, 2)])).await));

    send(Verb::Deduct, 1).await.expect("shipped");
    let returned = send(Verb::Return, 1).await.expect("returned");
    assert_eq!(levels_of(&returned), [(9, 0, 1)]);
    let twice = send(Verb::Return, 1).await.expect_err("returned");
    assert_eq!(twice.code(), "hold_exceeded");
    place(&other, b).await.expect("within the limit");
    explained(&subject.store, a).await;
}

/// Each payment notice has its own id, and all come at once after the expiry.
#[apply(on_concurrent_repositories)]
async fn of_simultaneous_late_payments_only_one_takes_units(subject: &Subject) {
    let keys = two_records(subject, 10).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(keys[0], 2)])).await;
    order.expire(keys[0]).await;
    let notices = subject.repositories.iter().cycle().zip(keys.iter().cycle());
    let notices = notices.take(6).map(|(repository, key)| {
        let mut request = order.request(Verb::Reserve);
        request.lines = Some(vec![OrderLine::new(*key, quantity(2))]);
        repository.apply_order(request)
    });
    let answers = futures_util::future::join_all(notices).await;
    let mut refusals = answers.iter().filter_map(|answer| answer.as_ref().err());
    assert_eq!(refusals.clone().count(), 5, "{answers:?}");
    assert!(
        refusals.all(|error| error.code().status() == 409),
        "{answers:?}"
    );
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

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        let change = self.by.lock().expect("not poisoned").take();
        Box::pin(async move {
            if let Some(change) = change {
                self.repository.change(change).await?;
            }
            self.repository.apply(request).await
        })
    }
}

/// The order gets another record after its holds were read, and before their rows are locked.
#[apply(on_every_repository)]
async fn an_order_that_grows_meanwhile_is_moved_whole(subject: &Subject) {
    let [a, b] = two_records(subject, 10).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(a, 1)])).await;
    let overtaken = Overtaken {
        repository: subject.repositories[0].clone(),
        by: Mutex::new(Some(lock(b, 2).order(order.id.clone()))),
    };
    let paid = overtaken.apply_order(order.request(Verb::Reserve)).await;
    assert_eq!(levels_of(&paid.expect("paid")), [(9, 0, 1), (8, 0, 2)]);
}

/// Several repositories get each request of an order at the same time. No twin is refused.
#[apply(on_concurrent_repositories)]
async fn a_verb_sent_at_once_is_carried_out_once(subject: &Subject) {
    let (key, order) = (make(subject.repository(), 3).await, Order::new(subject));
    let [a, b] = two_records(subject, 3).await;
    let lines = vec![
        OrderLine::new(key, quantity(3)),
        OrderLine::new(a, quantity(3)).warehouses([a.warehouse_id, b.warehouse_id]),
    ];
    let place = Verb::Lock {
        lines,
        expires_in: None,
    };
    for verb in [
        place,
        Verb::Extend(seconds(600)),
        Verb::Reserve,
        Verb::Deduct,
    ] {
        let (request, mut senders) = (order.request(verb), tokio::task::JoinSet::new());
        for repository in subject.repositories.iter().cycle().take(6) {
            let (repository, request) = (repository.clone(), request.clone());
            senders.spawn(async move { repository.apply_order(request).await.expect("answered") });
        }
        let answers = senders.join_all().await;
        let first: Vec<_> = answers.iter().filter(|answer| !answer.replayed).collect();
        assert_eq!(first.len(), 1, "{answers:?}");
        assert!(
            answers
                .iter()
                .all(|answer| answer.records == first[0].records),
            "{answers:?}"
        );
    }
    for (key, entries) in [(key, 4), (a, 4), (b, 0)] {
        assert_eq!(explained(&subject.store, key).await.log.entries, entries);
    }
}
