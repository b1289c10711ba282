//! The carts of a flash sale expire all at once.

use std::collections::BTreeSet;

use serde_json::json;

use crate::support::backends::Backend;
use crate::support::program::Service;

const HOLDS: u64 = 50_000;

/// Each of 5,000 records has ten units in expired carts, and a thousand more on sale. A cart has
/// four lines.
const FILL: [&str; 2] = [
    "INSERT INTO product_stocks (id, product_id, variant_id, stock, available_stock, locked_stock, held_locked)
    SELECT seq, seq, seq, 1010, 1000, 10, 10 FROM $SEQ WHERE seq <= 5000",
    "INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, expires_at)
    SELECT seq - seq % 4, seq % 5000 + 1, seq % 5000 + 1, 0, 1, 0, 'open', '2024-01-01 00:00:00.000' FROM $SEQ",
];

/// `numbers` is a table whose column `seq` counts the holds.
async fn orders_are_served_during_the_expiry(backend: Backend, numbers: &str) {
    for sql in FILL {
        backend.run_sql(&sql.replace("$SEQ", numbers)).await;
    }
    let service = Service::start(&[("DATABASE_URL", &backend.url)]).await;
    let (mut orders, mut progress) = (0, BTreeSet::new());
    while progress.last() != Some(&HOLDS) {
        orders += 1;
        let line = json!({"variant_id": orders * 7 % 5_000 + 1, "quantity": 1});
        let lines = json!({"request_id": format!("new-{orders}"), "lines": [line]});
        let path = format!("/v1/orders/new-{orders}/lock");
        service.client.post(&path, lines).await.ok();
        let expired = service.figure("stock_swept_holds_total{outcome=\"expired\"}");
        progress.insert(format!("{}", expired.await).parse().unwrap());
    }
    // The expiry has about 50 transactions, and orders have got through between them.
    assert!(progress.len() > 10, "{progress:?}");
    let locked = backend.run_sql("SELECT SUM(locked_stock) FROM product_stocks");
    assert_eq!(locked.await, [Some(orders)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_are_served_while_50_000_holds_expire_on_sqlite() {
    let numbers = format!(
        "(WITH RECURSIVE numbers (seq) AS (SELECT 1 UNION ALL SELECT seq + 1 FROM numbers LIMIT {HOLDS})
        SELECT seq FROM numbers)"
    );
    orders_are_served_during_the_expiry(Backend::sqlite().await, &numbers).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_are_served_while_50_000_holds_expire_on_mariadb() {
    let numbers = format!("seq_1_to_{HOLDS}");
    orders_are_served_during_the_expiry(Backend::mariadb().await, &numbers).await;
}
