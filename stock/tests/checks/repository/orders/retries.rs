//! Retries of requests for whole orders.

use macro_rules_attribute::apply;
use stock::{Change, Note, Operation, Reason, Request};

use super::{Order, two_records};
use crate::checks::repository::{Subject, on_concurrent_repositories, on_every_repository};
use crate::support::orders::{Step, line_in, lock_lines};
use crate::support::records::{make, quantity, reconciled_audit};

/// A repeated request moves nothing, even if the order has changed since. Another request under the
/// id is a conflict.
#[apply(on_every_repository)]
async fn a_retried_order_request_gets_its_first_response_even_if_the_order_changed(
    subject: &Subject,
) {
    let repository = subject.repository();
    let [a, b] = two_records(subject, 10).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(a, 2)])).await;
    let pay = order.request(Step::RESERVE);
    let first = repository.apply_order(pay.clone()).await.expect("paid");
    for more in [None, Some(b), Some(a)] {
        if let Some(key) = more {
            order.done(lock_lines(&[(key, 1)])).await;
        }
        let again = repository.apply_order(pay.clone()).await.expect("answered");
        assert_eq!((again.replayed, &again.records), (true, &first.records));
    }

    let mut note = Note::default();
    note.reason = Some(Reason::new("paid").expect("short"));
    for other in [
        Step::RESERVE.with_note(&order.id, note),
        order.request(Step::UNLOCK),
        order.request(Step::extend(60)),
        Order::new(subject).request(Step::RESERVE),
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
    assert_eq!(reconciled_audit(&subject.store, a).await.log.entries, 3);
    assert_eq!(reconciled_audit(&subject.store, b).await.log.entries, 1);
}

/// Several repositories get each request of an order at the same time. No twin is refused.
#[apply(on_concurrent_repositories)]
async fn concurrent_duplicates_of_an_order_request_are_applied_once(subject: &Subject) {
    let (key, order) = (make(subject.repository(), 3).await, Order::new(subject));
    let [a, b] = two_records(subject, 3).await;
    let place = Step::lock(&[line_in(&[key], 3), line_in(&[a, b], 3)]);
    for verb in [place, Step::extend(600), Step::RESERVE, Step::DEDUCT] {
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
        assert_eq!(
            reconciled_audit(&subject.store, key).await.log.entries,
            entries
        );
    }
}
