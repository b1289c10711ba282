//! What the commits of a store show about its server.

use testkit::SqlDatabase;

use crate::domain::operation::{Quantity, StockKey};

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_with_a_log_entry_makes_a_trial_commit_unnecessary() {
    let database = SqlDatabase::shared().await.unwrap();
    let url = database.url().parse().unwrap();
    let store = crate::store::open(&url).await.unwrap();
    store.migrate().await.unwrap();
    let commits = store.transactions.commit_tracker();
    store.begin().await.unwrap().commit().await.unwrap();
    assert!(commits.needs_trial_commit());

    let key = StockKey::new(1, 0).unwrap();
    let created = store.create(key.variant_id, key, Quantity::new(5).unwrap());
    created.await.unwrap();
    assert!(!commits.needs_trial_commit());
}
