//! All holds of whole orders.

use super::statement::{Sql, Statement};
use super::{Store, StoreError, Transaction, rows};
use crate::domain::hold::Hold;
use crate::domain::request::OrderId;

/// The holds of orders, also closed ones. Times are microseconds since 1970.
const HOLDS_OF_ORDERS: Sql = Sql {
    mysql: "
        SELECT id, order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed,
            TIMESTAMPDIFF(MICROSECOND, '1970-01-01', expires_at) AS expires_at
        FROM JSON_TABLE(?, '$[*]' COLUMNS (o VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin PATH '$[0]')) AS k
        STRAIGHT_JOIN stock_holds FORCE INDEX (stock_holds_order) ON order_id = k.o",
    sqlite: "
        SELECT stock_holds.id, order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed,
            CAST(ROUND((julianday(expires_at) - 2440587.5) * 86400000) AS INTEGER) * 1000 AS expires_at
        FROM json_each(?) AS k
        CROSS JOIN stock_holds ON order_id = k.value ->> 0",
};

impl Store {
    /// All holds of an order, also closed ones. Locks nothing.
    pub(crate) async fn all_holds(&self, order_id: &OrderId) -> Result<Vec<Hold>, StoreError> {
        self.find(of_orders(&[order_id]), rows::hold).await
    }
}

impl Transaction {
    /// All holds of these orders, also closed ones. Those of records that are not locked may change at any time.
    pub(crate) async fn all_holds(&mut self, orders: &[&OrderId]) -> Result<Vec<Hold>, StoreError> {
        let found = self.session.all(of_orders(orders)).await?;
        found.iter().map(rows::hold).collect()
    }
}

fn of_orders(orders: &[&OrderId]) -> Statement<'static> {
    Statement::new(&HOLDS_OF_ORDERS, []).rows(orders.iter().map(|order| [order.as_str()]))
}
