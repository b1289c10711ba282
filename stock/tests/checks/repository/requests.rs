//! Repeated requests.

use macro_rules_attribute::apply;
use stock::{Answer, Change, Operation, OrderId, PageSize, Request, RequestId, StockKey};

use super::{Subject, on_concurrent_repositories, on_every_repository};
use crate::support::records::{fresh_key, fresh_order, make, quantity, reconciled_audit, seconds};

use Operation::{Add, Lock, Unlock};

/// A repeated request changes nothing and gets its first answer, even if the levels would not allow
/// it any more. Another request with the same id is a conflict.
#[apply(on_every_repository)]
async fn a_retry_gets_the_first_response_and_another_request_with_its_id_conflicts(
    subject: &Subject,
) {
    let (repository, store) = (subject.repository(), subject.store.as_ref());
    let (key, other) = (make(repository, 10).await, make(repository, 10).await);
    let id = RequestId::generate();
    let change = Change::new(key, Lock, quantity(10)).order(order());
    let request = Request::one(change.clone()).id(id.clone());
    let first = repository.apply(request.clone()).await.expect("applied");
    assert_eq!((&first.request_id, first.replayed), (&id, false));
    let add = repository
        .change(Change::new(key, Add, quantity(1)))
        .await
        .expect("applied");

    let again = repository.apply(request.clone()).await.expect("answered");
    assert_eq!(
        again,
        Answer {
            replayed: true,
            ..first
        }
    );
    assert_eq!(repository.get(key).await.expect("read"), add);

    let mut others = vec![Request::batch(vec![change.clone(), change.clone()])];
    let differences: [fn(&mut Change, StockKey); 5] = [
        |change, other| change.key = other,
        |change, _| change.operation = Unlock,
        |change, _| change.quantity = quantity(9),
        |change, _| change.order_id = None,
        |change, _| change.expires_in = Some(seconds(60)),
    ];
    others.extend(differences.map(|differ| {
        let mut change = change.clone();
        differ(&mut change, other);
        Request::one(change)
    }));
    for other in others {
        let error = repository
            .apply(other.clone().id(id.clone()))
            .await
            .expect_err("another body");
        assert_eq!(error.code(), "request_conflict", "{other:?}: {error:?}");
    }
    assert_eq!(reconciled_audit(store, key).await.log.entries, 2);
    assert_eq!(reconciled_audit(store, other).await.log.entries, 0);
}

/// A refused request is not remembered. If it is possible later, it succeeds.
#[apply(on_every_repository)]
async fn a_rejected_request_can_succeed_when_retried_with_the_same_id(subject: &Subject) {
    let repository = subject.repository();
    let key = make(repository, 1).await;
    let request = Request::one(Change::new(key, Lock, quantity(2))).id(RequestId::generate());
    let refused = repository
        .apply(request.clone())
        .await
        .expect_err("too much");
    assert_eq!(refused.code(), "insufficient_stock");
    repository
        .change(Change::new(key, Add, quantity(1)))
        .await
        .expect("applied");
    assert!(
        !repository
            .apply(request.clone())
            .await
            .expect("enough now")
            .replayed
    );
    assert!(repository.apply(request).await.expect("answered").replayed);
}

/// A request that several repositories get at the same time is carried out once, and all callers
/// get the same answer.
#[apply(on_concurrent_repositories)]
async fn concurrent_duplicates_of_a_request_are_applied_once(subject: &Subject) {
    let (repositories, store) = (&subject.repositories, subject.store.as_ref());
    let keys = [
        make(repositories[0].as_ref(), 10).await,
        make(repositories[0].as_ref(), 10).await,
    ];
    for round in 1..=5 {
        let changes = keys.map(|key| Change::new(key, Lock, quantity(1)));
        let request = Request::batch(changes.into()).id(RequestId::generate());
        let mut senders = tokio::task::JoinSet::new();
        for repository in repositories.iter().cycle().take(8) {
            let (repository, request) = (repository.clone(), request.clone());
            senders.spawn(async move { repository.apply(request).await.expect("answered") });
        }
        let answers = senders.join_all().await;
        assert_eq!(
            answers.iter().filter(|answer| !answer.replayed).count(),
            1,
            "{answers:?}"
        );
        assert!(
            answers
                .iter()
                .all(|answer| answer.records == answers[0].records),
            "{answers:?}"
        );
        for key in keys {
            assert_eq!(reconciled_audit(store, key).await.record.version, round);
        }
    }
}

/// The log has the requests, their orders and their sequence. Ids made by the service work like
/// those of clients.
#[apply(on_every_repository)]
async fn the_stock_log_lists_each_change_with_its_request_id_and_order(subject: &Subject) {
    let repository = subject.repository();
    let key = make(repository, 10).await;
    let order = order();
    let lock = Change::new(key, Lock, quantity(3))
        .order(order.clone())
        .expires_in(seconds(60));
    let made = repository
        .apply(Request::one(lock.clone()))
        .await
        .expect("applied");
    let changes = vec![
        Change::new(key, Unlock, quantity(1)).order(order.clone()),
        Change::new(key, Add, quantity(2)),
    ];
    let batch = repository
        .apply(Request::batch(changes).id(RequestId::generate()))
        .await
        .expect("applied");

    let size = PageSize::clamped(2);
    let newest = repository
        .store()
        .logs(key, None, size)
        .await
        .expect("listed");
    let oldest = repository
        .store()
        .logs(key, newest.next, size)
        .await
        .expect("listed");
    assert_eq!(
        (newest.items.len(), oldest.items.len(), oldest.next),
        (2, 2, None)
    );
    let entries: Vec<_> = newest
        .items
        .iter()
        .chain(&oldest.items)
        .map(|logged| &logged.entry)
        .collect();
    let told = entries
        .iter()
        .take(3)
        .map(|entry| (&entry.request_id, entry.position, entry.version));
    let told: Vec<_> = told.collect();
    assert_eq!(
        told,
        [
            (&batch.request_id, 1, 3),
            (&batch.request_id, 0, 2),
            (&made.request_id, 0, 1)
        ]
    );
    assert!(entries[2].is_of(&lock), "{:?}", entries[2]);
    assert_eq!(entries[1].order_id.as_ref(), Some(&order));
    let creation = entries[3];
    assert_eq!(
        (creation.action, creation.quantity, creation.version),
        (Operation::Reset, quantity(10), 0)
    );
    assert_eq!(
        (creation.before.stock(), creation.after),
        (0, entries[2].before)
    );
    assert!(
        newest
            .items
            .is_sorted_by(|later, earlier| later.created_at >= earlier.created_at)
    );

    let again = repository
        .apply(Request::one(lock).id(made.request_id.clone()))
        .await
        .expect("answered");
    assert_eq!(again.records, made.records);
    let nobodys: StockKey = fresh_key();
    assert!(
        repository
            .store()
            .logs(nobodys, None, size)
            .await
            .expect("listed")
            .items
            .is_empty()
    );
}

fn order() -> OrderId {
    fresh_order()
}
