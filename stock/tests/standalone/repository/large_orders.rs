//! The limit of records in a whole order.

use stock::operation::StockKey;
use stock::order::{OrderRequest, Verb};
use stock::request::MAX_ORDER_RECORDS;

use crate::support::backends::Backend;
use crate::support::records::{fresh_order, lock, lock_lines, seconds};

#[tokio::test]
async fn an_order_has_at_most_500_records() {
    let backend = Backend::sqlite().await;
    backend
        .by_hand(
            "WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 500) \
             INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock) \
             SELECT 1, i, 0, 9, 9 FROM n",
        )
        .await;
    let (repository, order) = (backend.row_lock(), fresh_order());
    let send = |verb| repository.apply_order(OrderRequest::new(order.clone(), verb));
    let lines: Vec<_> = (0..=500)
        .map(|variant| (StockKey::new(variant, 0).unwrap(), 1))
        .collect();
    let (most, one_more) = lines.split_at(MAX_ORDER_RECORDS);

    let error = send(lock_lines(&lines)).await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "501 lines in one order; expected 1 to 500"
    );
    send(lock_lines(most)).await.unwrap();
    let error = send(lock_lines(one_more)).await.unwrap_err();
    assert_eq!(error.code(), "invalid_request");
    assert_eq!(
        send(Verb::Extend(seconds(600)))
            .await
            .unwrap()
            .records
            .len(),
        500
    );

    // Single operations know no limit.
    repository
        .change(lock(one_more[0].0, 1).order(order.clone()))
        .await
        .unwrap();
    let error = send(Verb::Reserve).await.unwrap_err();
    assert!(
        error.to_string().starts_with("501 records in order"),
        "{error}"
    );
}
