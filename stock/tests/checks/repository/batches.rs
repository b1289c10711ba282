//! Baskets that race for the same records.

use std::sync::Arc;

use macro_rules_attribute::apply;
use stock::internals::repository::StockRepository;
use stock::{Change, Operation, Request, StockKey};

use super::{Subject, TIME_LIMIT, on_concurrent_repositories};
use crate::support::records::{fresh_order, make, quantity, reconciled_audit};

use Operation::Lock;

/// Batches with the same records in opposite orders must not deadlock.
#[apply(on_concurrent_repositories)]
async fn batches_that_lock_records_in_opposite_orders_do_not_deadlock(subject: &Subject) {
    let (repositories, store) = (&subject.repositories, subject.store.as_ref());
    let mut keys = Vec::new();
    for _ in 0..4 {
        keys.push(make(repositories[0].as_ref(), 1_000).await);
    }
    let mut tasks = tokio::task::JoinSet::new();
    for (repository, number) in repositories.iter().cycle().zip(0..8) {
        let mut keys = keys.clone();
        keys.rotate_left(number % 4);
        if number % 2 == 1 {
            keys.reverse();
        }
        tasks.spawn(lock_in_this_order(repository.clone(), keys));
    }
    tokio::time::timeout(TIME_LIMIT, tasks.join_all())
        .await
        .expect("in time");
    for key in keys {
        assert_eq!(
            reconciled_audit(store, key).await.record.levels.locked(),
            80
        );
    }
}

async fn lock_in_this_order(repository: Arc<dyn StockRepository>, keys: Vec<StockKey>) {
    let order = fresh_order();
    for _ in 0..10 {
        let lock = |&key| Change::new(key, Lock, quantity(1)).order(order.clone());
        repository
            .apply(Request::batch(keys.iter().map(lock).collect()))
            .await
            .expect("applied");
    }
}
