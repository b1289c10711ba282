//! Buyers that race for one record.

use std::sync::Arc;
use std::time::Duration;

use macro_rules_attribute::apply;
use stock::internals::domain::{Audit, Rejection};
use stock::internals::repository::RepositoryError;
use stock::internals::repository::StockRepository;
use stock::{Change, Operation, StockKey, StockRecord};

use super::{Subject, TIME_LIMIT, on_concurrent_repositories};
use crate::support::records::{make, quantity, reconciled_audit};

use Operation::{Deduct, Lock, Reserve, Unlock};

/// The number of tasks in a rush.
const TASKS: u64 = 16;

/// Sixteen tasks buy all units of a record, through all repositories at once. No unit is sold twice
/// or lost, and every change is logged once.
#[apply(on_concurrent_repositories)]
pub(crate) async fn concurrent_buyers_buy_each_unit_of_a_record_exactly_once(subject: &Subject) {
    let (repositories, store) = (&subject.repositories, subject.store.as_ref());
    let stock = 100;
    let key = make(repositories[0].as_ref(), stock).await;
    let mut buyers = tokio::task::JoinSet::new();
    for (repository, number) in repositories.iter().cycle().zip(0..TASKS) {
        buyers.spawn(buy_out(repository.clone(), key, number));
    }
    let told = tokio::time::timeout(TIME_LIMIT, buyers.join_all())
        .await
        .expect("in time");

    let (sold, changes) = told
        .iter()
        .fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
    assert_eq!(sold, stock, "sold what there was");
    let Audit { record, log, .. } = reconciled_audit(store, key).await;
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
            Err(RepositoryError::Rejected(Rejection::NotAllowed { .. })) => {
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
