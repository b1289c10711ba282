//! Repeated requests.

use macro_rules_attribute::apply;
use stock::{Change, Operation, Request, RequestId};

use super::{Subject, on_concurrent_repositories};
use crate::support::records::{make, quantity, reconciled_audit};

use Operation::Lock;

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
