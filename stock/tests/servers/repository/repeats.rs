//! Clients that repeat their requests, beside other clients.

use stock::internals::repository::StockRepository;

use crate::support::backends::{Backend, sim_locks};
use crate::support::records::{self, basket};

/// A transaction that is rolled back leaves unused numbers in the log.
async fn repeats_roll_back_hardly_any_transaction(
    backend: &Backend,
    repository: &dyn StockRepository,
) {
    let keys = records::make_many(repository, 2, 100).await;
    for _ in 0..50 {
        let repeated = basket(&keys[..1]);
        repository.apply(repeated.clone()).await.unwrap();
        let (again, other) = tokio::join!(
            repository.apply(repeated),
            repository.apply(basket(&keys[1..]))
        );
        assert!(again.unwrap().replayed);
        assert!(!other.unwrap().replayed);
    }
    let unused = "SELECT MAX(id) - COUNT(*) FROM product_stock_logs";
    let unused = backend.run_sql(unused).await[0].unwrap();
    assert!(unused < 10, "{unused} log entries were rolled back");
}

#[tokio::test(flavor = "multi_thread")]
async fn retries_rarely_roll_back_a_transaction_shared_with_other_requests() {
    let backend = Backend::mariadb().await;
    let repository = backend.redlocked(&sim_locks());
    repeats_roll_back_hardly_any_transaction(&backend, repository.as_ref()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retries_under_row_locks_rarely_roll_back_a_transaction() {
    let backend = Backend::mariadb().await;
    repeats_roll_back_hardly_any_transaction(&backend, backend.row_lock().as_ref()).await;
}
