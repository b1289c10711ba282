//! Pages of the orders that have locked or reserved units.
//!
//! No index has only the open holds in the order of their order ids, and `stock_holds_live` would
//! scan the closed ones too. So the query starts from the records with held units, and groups their
//! open holds. Each page reads all records and open holds, but none of the history.
//!
//! The list is sorted by order id, because that never changes. If it were sorted by age, an order
//! would move to another page when its oldest line is shipped.

use std::borrow::Borrow;
use std::time::SystemTime;

use super::parse_held_units;
use crate::domain::hold::Held;
use crate::domain::request::OrderId;
use crate::store::db::row::{Row, damaged_column_error};
use crate::store::db::statement::{Sql, Statement, micros};
use crate::store::{Page, PageSize, Store, StoreError};

/// The parameters are the warehouse (NULL matches all), the cursor, the fewest locked units, the
/// fewest reserved units, and the row limit.
///
/// The sums stop at 2^53 − 1. SQLite's `TOTAL` is exact up to there, whereas its `SUM` could
/// overflow, so that one huge order would fail the whole list.
const SELECT_OPEN_ORDERS: Sql = Sql {
    mysql: concat!(
        "SELECT o.order_id, c.customer,
            CAST(LEAST(all_locked, 9007199254740991) AS SIGNED) AS locked,
            CAST(LEAST(all_reserved, 9007199254740991) AS SIGNED) AS reserved, ",
        micros!(mysql, "first_created_at"), " AS created_at, ",
        micros!(mysql, "first_expires_at"), " AS expires_at
        FROM (SELECT order_id, SUM(locked) AS all_locked, SUM(reserved) AS all_reserved,
                MIN(h.created_at) AS first_created_at, MIN(expires_at) AS first_expires_at
            FROM product_stocks AS s
            STRAIGHT_JOIN stock_holds AS h FORCE INDEX (stock_holds_open) ON stock_id = s.id AND state = 'open'
            WHERE held_locked + held_reserved > 0 AND s.warehouse_id = COALESCE(?, s.warehouse_id) AND order_id > ?
            GROUP BY order_id HAVING all_locked >= ? AND all_reserved >= ? ORDER BY order_id LIMIT ?) AS o
        LEFT JOIN stock_customer_orders AS c FORCE INDEX (PRIMARY) ON c.order_id = o.order_id AND c.position = 0
        ORDER BY o.order_id"
    ),
    sqlite: concat!(
        "SELECT o.order_id, c.customer,
            CAST(MIN(all_locked, 9007199254740991) AS INTEGER) AS locked,
            CAST(MIN(all_reserved, 9007199254740991) AS INTEGER) AS reserved, ",
        micros!(sqlite, "first_created_at"), " AS created_at, ",
        micros!(sqlite, "first_expires_at"), " AS expires_at
        FROM (SELECT order_id, TOTAL(locked) AS all_locked, TOTAL(reserved) AS all_reserved,
                MIN(h.created_at) AS first_created_at, MIN(expires_at) AS first_expires_at
            FROM product_stocks AS s
            CROSS JOIN stock_holds AS h INDEXED BY stock_holds_open ON stock_id = s.id AND state = 'open'
            WHERE held_locked + held_reserved > 0 AND s.warehouse_id = COALESCE(?, s.warehouse_id) AND order_id > ?
            GROUP BY order_id HAVING all_locked >= ? AND all_reserved >= ? ORDER BY order_id LIMIT ?) AS o
        LEFT JOIN stock_customer_orders AS c ON c.order_id = o.order_id AND c.position = 0
        ORDER BY o.order_id"
    ),
};

/// The orders that [`Inventory::open_orders`](crate::Inventory::open_orders) returns. An order that
/// is partly paid is among both the `locked` and the `reserved` ones.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct OrderSelection {
    at_least: Held,
    pub(crate) warehouse_id: Option<u64>,
}

impl OrderSelection {
    /// The orders with locked or reserved units.
    pub fn all() -> Self {
        Self::with_at_least(Held::default())
    }

    /// The orders with locked units, which are not paid yet.
    pub fn locked() -> Self {
        Self::with_at_least(Held {
            locked: 1,
            reserved: 0,
        })
    }

    /// The orders with reserved units, which are paid and not shipped yet.
    pub fn reserved() -> Self {
        Self::with_at_least(Held {
            locked: 0,
            reserved: 1,
        })
    }

    /// Ignores the holds in other warehouses, both to choose the orders and to describe them.
    pub fn warehouse(mut self, warehouse_id: impl Borrow<u64>) -> Self {
        self.warehouse_id = Some(*warehouse_id.borrow());
        self
    }

    fn with_at_least(at_least: Held) -> Self {
        Self {
            at_least,
            warehouse_id: None,
        }
    }
}

/// An order that has locked or reserved units.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OpenOrder {
    /// The id of the order.
    pub order_id: OrderId,
    /// The order's customer, if it has one.
    pub customer: Option<String>,
    /// The units of all its holds. Each sum stops at [`MAX_INTEGER`](crate::MAX_INTEGER).
    pub held: Held,
    /// When the oldest of its open holds was created, by the database's clock.
    pub created_at: SystemTime,
    /// When the first of its locked units expire, by the database's clock. Expired units count as
    /// locked until they are unlocked, so this time can be in the past.
    pub expires_at: Option<SystemTime>,
}

impl Store {
    /// Returns a page of open orders, sorted by id. The cursor is the id of the last order.
    pub async fn open_orders(
        &self,
        selection: &OrderSelection,
        after: Option<&OrderId>,
        size: PageSize,
    ) -> Result<Page<OpenOrder, OrderId>, StoreError> {
        let values = [
            selection.warehouse_id.into(),
            after.map_or("", OrderId::as_str).into(),
            selection.at_least.locked.into(),
            selection.at_least.reserved.into(),
        ];
        let statement = Statement::new(&SELECT_OPEN_ORDERS, values);
        self.query_page(statement, size, parse_open_order, |order| {
            order.order_id.clone()
        })
        .await
    }
}

fn parse_open_order(row: &Row) -> Result<OpenOrder, StoreError> {
    let created_at = row.time_from_unix_micros("created_at")?;
    Ok(OpenOrder {
        order_id: OrderId::new_unchecked(row.string("order_id")?),
        customer: row.optional_string("customer")?,
        held: parse_held_units(row)?,
        created_at: created_at.ok_or_else(|| damaged_column_error("created_at", &"NULL"))?,
        expires_at: row.time_from_unix_micros("expires_at")?,
    })
}
