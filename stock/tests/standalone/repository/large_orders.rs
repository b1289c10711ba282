//! The limit of records in a whole order.

use stock::{MAX_ORDER_RECORDS, RecordName, Request, StockKey};

use crate::support::backends::Backend;
use crate::support::inventory;
use crate::support::orders::{Step, lock_lines};
use crate::support::records::{fresh_order, lock};

#[tokio::test]
async fn an_order_locks_at_most_500_records_and_moves_at_most_1000() {
    let backend = Backend::sqlite().await;
    backend
        .run_sql(
            "WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) \
             INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock) \
             SELECT 1, i, 0, 9, 9 FROM n",
        )
        .await;
    let (repository, order) = (backend.row_lock(), fresh_order());
    let send = |step: Step| repository.apply_order(step.of(&order));
    let lines: Vec<_> = (0..=500)
        .map(|variant| (StockKey::new(variant, 0).unwrap(), 1))
        .collect();
    let (most, one_more) = lines.split_at(MAX_ORDER_RECORDS);

    let inventory = inventory::open(&backend).await;
    let too_many = (0..=500).map(|variant| (RecordName::variant(variant), 1));
    let error = inventory
        .order(order.as_str())
        .lock(too_many)
        .await
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        "501 lines in one order; expected 1 to 500"
    );
    send(lock_lines(most)).await.unwrap();
    let error = send(lock_lines(one_more)).await.unwrap_err();
    assert_eq!(error.code(), "invalid_request");
    assert_eq!(send(Step::extend(600)).await.unwrap().records.len(), 500);

    // Baskets know no limit, and neither do locks that wait in Redis.
    let line = |variant| lock(StockKey::new(variant, 0).unwrap(), 1).order(order.clone());
    let basket = Request::batch((500..1_000).map(line).collect());
    repository.apply(basket).await.unwrap();
    assert_eq!(send(Step::RESERVE).await.unwrap().records.len(), 1_000);

    for variants in [0..1_000, 1_000..1_001] {
        let basket = Request::batch(variants.map(line).collect());
        repository.apply(basket).await.unwrap();
    }
    let error = send(Step::UNLOCK).await.unwrap_err().to_string();
    for part in ["1001 records in order", "at most 1000", "Use baskets"] {
        assert!(error.contains(part), "{error}");
    }
}
