//! The lines of orders: their warehouses, and late payments.

use macro_rules_attribute::apply;
use stock::internals::domain::{Portion, with_limit};
use stock::internals::repository::RepositoryError;
use stock::{Answer, Change, Held, Operation, Request, StockKey};

use super::{Order, keys_of, two_records};
use crate::checks::repository::{Subject, on_concurrent_repositories, on_every_repository};
use crate::support::orders::{Step, line_in, lock_lines};
use crate::support::records::{
    fresh_key, levels_of, make_in_warehouses, quantity, reconciled_audit,
};

impl Order<'_> {
    async fn place(&self, lines: &[Change]) -> Answer {
        self.done(Step::lock(lines).expires_in(3_600)).await
    }

    fn request_with(&self, verb: Step, lines: &[Change]) -> Request {
        self.request(verb.lines(lines.iter().map(Portion::of)))
    }
}

/// Units of this record's variant, from any warehouse.
fn anywhere(key: StockKey, units: u64) -> Portion {
    Portion::of(&line_in(&[key], units)).in_any_warehouse()
}

/// The first warehouse with the whole quantity gets the hold. A repeat is never decided again.
#[apply(on_every_repository)]
async fn an_order_line_is_locked_in_the_first_warehouse_with_enough_units(subject: &Subject) {
    let repository = subject.repository();
    let [near, middle, far] = make_in_warehouses(repository, [2, 6, 9]).await;
    let missing = StockKey::new(near.variant_id.get(), 77).expect("small");
    let line = |units| line_in(&[missing, near, middle, far], units);
    let lines = Step::lock;
    let order = Order::new(subject);
    let error = order.refused(lines(&[line(10)])).await;
    assert_eq!(error.code(), "insufficient_stock", "lines are not split");
    assert!(error.to_string().contains("more than 9"), "{error}");
    let nowhere = line_in(&[fresh_key(), near, middle, far], 1);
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

    let reversed = line_in(&[far, middle], 4);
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
    assert_eq!(
        reconciled_audit(&subject.store, near).await.holds,
        Held::default()
    );
}

/// `keep` sends the first line to its second warehouse. Its first one then has only the units of
/// the other line.
#[apply(on_every_repository)]
async fn an_order_line_leaves_the_units_needed_by_a_line_with_fewer_warehouses(subject: &Subject) {
    let repository = subject.repository();
    let [near, far] = make_in_warehouses(repository, [3, 10]).await;
    let order = Order::new(subject);
    let lines = [
        line_in(&[near, far], 2).keep(quantity(2)),
        line_in(&[near], 2),
    ];
    assert_eq!(keys_of(&order.place(&lines).await), [far, near]);

    let pay = order.request_with(Step::RESERVE, &lines);
    let paid = repository.apply_order(pay.clone()).await.expect("paid");
    assert_eq!(levels_of(&paid), [(1, 0, 2), (8, 0, 2)]);
    let again = repository.apply_order(pay).await.expect("answered");
    assert_eq!((again.replayed, again.records), (true, paid.records));

    let shipped = [anywhere(near, 2), Portion::of(&line_in(&[near], 2))];
    let ship = order.request(Step::DEDUCT.lines(shipped));
    let shipped = repository.apply_order(ship).await.expect("shipped");
    assert_eq!(levels_of(&shipped), [(1, 0, 0), (8, 0, 0)]);
    for key in [near, far] {
        assert_eq!(reconciled_audit(&subject.store, key).await.log.entries, 3);
    }
}

/// After the expiry, the first warehouse has a unit for only one of the lines.
#[apply(on_every_repository)]
async fn a_late_payment_leaves_the_units_needed_by_a_line_with_fewer_warehouses(subject: &Subject) {
    let repository = subject.repository();
    let [near, far] = two_records(subject, 2).await;
    let order = Order::new(subject);
    let lines = [line_in(&[near, far], 1), line_in(&[near], 1)];
    assert_eq!(keys_of(&order.place(&lines).await), [near, near]);
    order.expire(near).await;
    Order::new(subject).place(&[line_in(&[near], 1)]).await;

    let pay = order.request_with(Step::RESERVE, &lines);
    let paid = repository.apply_order(pay).await.expect("paid");
    assert_eq!(keys_of(&paid), [near, near, far, far]);
    for key in [near, far] {
        reconciled_audit(&subject.store, key).await;
    }
}

/// If the line with fewer warehouses came first, it would take the unit of the other one.
#[apply(on_every_repository)]
async fn a_payment_uses_the_warehouses_in_which_its_order_lines_were_locked(subject: &Subject) {
    let repository = subject.repository();
    let [a, b, c, d] = make_in_warehouses(repository, [1; 4]).await;
    let order = Order::new(subject);
    let lines = [line_in(&[a, c, d], 1), line_in(&[a, b], 1)];
    assert_eq!(keys_of(&order.place(&lines).await), [a, b]);
    let pay = order.request_with(Step::RESERVE, &lines);
    let paid = repository.apply_order(pay).await.expect("paid");
    assert_eq!(keys_of(&paid), [a, b]);
}

/// The lock in `middle` makes up for the unit that expired in `far`, and not for a later loss.
#[apply(on_every_repository)]
async fn a_late_payment_reclaims_units_where_they_expired_and_were_not_replaced(subject: &Subject) {
    let repository = subject.repository();
    let [near, middle, far] = make_in_warehouses(repository, [5; 3]).await;
    let order = Order::new(subject);
    order
        .place(&[line_in(&[near], 1), line_in(&[far], 1)])
        .await;
    order.expire(far).await;
    order.place(&[line_in(&[middle], 1)]).await;
    order.expire(near).await;

    let pay = order.request(Step::RESERVE.lines([anywhere(near, 2)]));
    let paid = repository.apply_order(pay).await.expect("paid");
    assert_eq!(keys_of(&paid), [middle, near, near]);
}

#[apply(on_every_repository)]
async fn an_order_needs_lines_even_after_late_payments_have_reclaimed_its_units(subject: &Subject) {
    let repository = subject.repository();
    let [near, far] = two_records(subject, 5).await;
    let [other_item] = make_in_warehouses(repository, [5]).await;
    let order = Order::new(subject);
    let lines = [line_in(&[near], 2), line_in(&[other_item], 1)];
    order.place(&lines).await;
    order.expire(near).await;
    for key in [near, far] {
        assert_eq!(order.refused(Step::RESERVE).await.code(), "hold_expired");
        let pay = order.request_with(Step::RESERVE, &[line_in(&[key], 1)]);
        repository.apply_order(pay).await.expect("paid");
    }
    assert_eq!(order.refused(Step::RESERVE).await.code(), "hold_expired");
    let rest = order.request_with(Step::RESERVE, &lines[1..]);
    let paid = repository.apply_order(rest).await.expect("paid");
    assert_eq!(keys_of(&paid), [other_item]);
}

/// A payment with lines locks what the order has lost, within the limit that the order keeps, and
/// only once.
#[apply(on_every_repository)]
async fn a_late_payment_obeys_the_customer_limit_and_can_be_shipped_and_returned(
    subject: &Subject,
) {
    let [a, b] = two_records(subject, 10).await;
    let [order, other] = [Order::new(subject), Order::new(subject)];
    let place = async |order: &Order<'_>, key| {
        let line = with_limit(line_in(&[key], 2), quantity(3));
        let request = order.request(Step::lock(&[line]).expires_in(3_600).customer("ann"));
        subject.repository().apply_order(request).await
    };
    let send = async |verb: Step, units| {
        let request = order.request(verb.lines([anywhere(a, units)]));
        subject.repository().apply_order(request).await
    };
    let is_limit = |error: RepositoryError| error.to_string().contains("the limit is 3");

    place(&order, a).await.expect("locked");
    assert!(place(&other, b).await.is_err_and(is_limit));
    order.expire(a).await;
    place(&other, b).await.expect("locked");
    assert!(send(Step::RESERVE, 2).await.is_err_and(is_limit));
    other.done(Step::UNLOCK).await;
    let paid = send(Step::RESERVE, 2).await.expect("paid");
    assert_eq!(levels_of(&paid), [(8, 2, 0), (8, 0, 2)]);
    let twice = send(Step::RESERVE, 2).await.expect_err("paid");
    assert_eq!(twice.code(), "hold_exceeded");
    assert!(is_limit(order.refused(lock_lines(&[(b, 2)])).await));

    send(Step::DEDUCT, 1).await.expect("shipped");
    let returned = send(Step::RETURN, 1).await.expect("returned");
    assert_eq!(levels_of(&returned), [(9, 0, 1)]);
    let twice = send(Step::RETURN, 1).await.expect_err("returned");
    assert_eq!(twice.code(), "hold_exceeded");
    place(&other, b).await.expect("within the limit");
    reconciled_audit(&subject.store, a).await;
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
        repository.apply_order(order.request_with(Step::RESERVE, &[line_in(&[*key], 2)]))
    });
    let answers = futures_util::future::join_all(notices).await;
    let mut refusals = answers.iter().filter_map(|answer| answer.as_ref().err());
    assert_eq!(refusals.clone().count(), 5, "{answers:?}");
    assert!(
        refusals.all(|error| error.code().status() == 409),
        "{answers:?}"
    );
}
