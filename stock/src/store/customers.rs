//! The table `stock_customer_orders`: the customer of an order, the checks of its limits, and the
//! [revisions](CustomerRow::for_cart_revision) of its cart.
//!
//! Each limit check inserts a row with the customer's next sequence number, its `turn`. The
//! database rejects the row if another transaction has already taken that turn, so checks are
//! mutually exclusive, even on different nodes of a cluster.
//!
//! A transaction holds shared locks on the rows that it has read, so that pruning waits for it.
//! Otherwise an order could lose its first row and no longer count towards the limit, or two checks
//! could continue from different turns. SQLite needs no such locks, because it has only one writer.
//! Galera does not replicate these locks, so there the transaction and the pruning must use the
//! same node.

use std::collections::BTreeSet;

use super::StoreError;
use super::db::row::Row;
use super::db::statement::{Hex, Sql, Statement, Value, unhex};
use crate::domain::customer::{CustomerRow, LimitCheck};
use crate::domain::hold_row::HoldRow;
use crate::domain::request::{Customer, OrderId, OrderKind, Request};

/// Builds a statement that finds and locks rows by one column, given the column and its index.
///
/// NOTE: the inner query locks nothing, and so sees only committed rows. A locking search would
/// wait for a row that a frozen instance has inserted, and delay all requests of its transaction.
macro_rules! lock_rows_by {
    ($column:literal, $index:literal) => {
        Sql {
            mysql: concat!("SELECT order_id, position, customer, turn, product_id, most
                FROM (SELECT order_id AS o, position AS p
                    FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted VARCHAR(128) CHARACTER SET ascii PATH '$[0]')) AS k
                    STRAIGHT_JOIN stock_customer_orders FORCE INDEX (", $index, ") ON ", $column, " = ", unhex!(ascii, "wanted"), "
                    ORDER BY o, p LIMIT 1000000000) AS seen
                STRAIGHT_JOIN stock_customer_orders FORCE INDEX (PRIMARY) ON order_id = seen.o AND position = seen.p
                LOCK IN SHARE MODE"),
            sqlite: concat!("SELECT order_id, position, customer, turn, product_id, most
                FROM json_each(?) CROSS JOIN stock_customer_orders ON ", $column, " = ", unhex!(sqlite, "value ->> 0")),
        }
    };
}

const SELECT_ORDER_ROWS_FOR_SHARE: Sql = lock_rows_by!("order_id", "PRIMARY");
const SELECT_CUSTOMER_ROWS_FOR_SHARE: Sql = lock_rows_by!("customer", "stock_customer_orders_turn");

/// Like [`SELECT_ORDER_ROWS_FOR_SHARE`], but only for the last row of each order. A cart has a
/// revision for each of its calls, and the next one needs only the last.
const SELECT_LAST_ORDER_ROWS_FOR_SHARE: Sql = Sql {
    mysql: concat!("SELECT order_id, position, customer, turn, product_id, most
        FROM (SELECT ", unhex!(ascii, "wanted"), " AS o,
                (SELECT position FROM stock_customer_orders FORCE INDEX (PRIMARY)
                WHERE order_id = ", unhex!(ascii, "wanted"), "
                ORDER BY order_id DESC, position DESC LIMIT 1) AS p
            FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted VARCHAR(128) CHARACTER SET ascii PATH '$[0]')) AS k
            ORDER BY o LIMIT 1000000000) AS seen
        STRAIGHT_JOIN stock_customer_orders FORCE INDEX (PRIMARY) ON order_id = seen.o AND position = seen.p
        LOCK IN SHARE MODE"),
    sqlite: concat!("SELECT order_id, position, customer, turn, product_id, most
        FROM (SELECT ", unhex!(sqlite, "value ->> 0"), " AS o FROM json_each(?)) AS k
        CROSS JOIN stock_customer_orders ON order_id = k.o
            AND position = (SELECT MAX(position) FROM stock_customer_orders WHERE order_id = k.o)"),
};

const INSERT_CUSTOMER_ROWS: Sql = Sql {
    mysql: "INSERT INTO stock_customer_orders (order_id, position, customer, turn, product_id, most) VALUES ?",
    sqlite: "INSERT INTO stock_customer_orders (order_id, position, customer, turn, product_id, most)
        SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5 FROM json_each(?)",
};

const DELETE_ROWS_OF_ORDERS: Sql = Sql {
    mysql: concat!("DELETE stock_customer_orders
        FROM (SELECT o FROM JSON_TABLE(?, '$[*]' COLUMNS (o VARCHAR(128) CHARACTER SET ascii PATH '$[0]')) AS listed
            ORDER BY o LIMIT 1000000) AS k
        STRAIGHT_JOIN stock_customer_orders FORCE INDEX (PRIMARY) ON order_id = ", unhex!(ascii, "k.o")),
    sqlite: concat!("DELETE FROM stock_customer_orders
        WHERE order_id IN (SELECT ", unhex!(sqlite, "value ->> 0"), " FROM json_each(?))"),
};

/// Works out which customer rows a set of requests needs. It selects nothing unless the requests
/// involve customers.
pub(super) struct CustomerRowSearch<'a> {
    requests: &'a [&'a Request],
    /// The orders that may lock units, and have a customer or get one.
    orders: BTreeSet<&'a OrderId>,
    /// The customers whose limits may be checked.
    pub(super) limited: BTreeSet<Customer>,
}

impl<'a> CustomerRowSearch<'a> {
    pub(super) fn new(requests: &'a [&'a Request]) -> Self {
        let mut orders = BTreeSet::new();
        let mut limited = BTreeSet::new();
        for request in requests {
            if let Some((order, customer)) = request.order.as_ref().zip(request.customer()) {
                orders.insert(&order.order_id);
                if request.changes.iter().any(|change| change.limit.is_some()) {
                    limited.insert(customer.clone());
                }
            }
        }
        Self {
            requests,
            orders,
            limited,
        }
    }

    /// The statement for the last revision of each cart that the requests replace, if there are
    /// any.
    pub(super) fn select_cart_revisions(&self) -> Option<Statement<'static>> {
        let orders = self
            .requests
            .iter()
            .filter_map(|request| request.order.as_ref());
        let replaced = orders.filter(|order| matches!(order.kind, OrderKind::Replace { .. }));
        let names = BTreeSet::from_iter(replaced.map(|order| order.order_id.cart_revisions_id()));
        let rows = names.iter().map(|name| [Hex(name.as_str())]);
        (!names.is_empty())
            .then(|| Statement::new(&SELECT_LAST_ORDER_ROWS_FOR_SHARE, []).bind_rows_as_json(rows))
    }

    pub(super) fn statements(&self) -> Vec<Statement<'static>> {
        let mut statements = Vec::new();
        if !self.orders.is_empty() {
            let orders = self.orders.iter().map(|order_id| [Hex(order_id.as_str())]);
            statements
                .push(Statement::new(&SELECT_ORDER_ROWS_FOR_SHARE, []).bind_rows_as_json(orders));
        }
        if !self.limited.is_empty() {
            statements.push(select_by_customers(&self.limited));
        }
        statements
    }

    /// Extends the search based on the rows found so far. Returns true if the search must be
    /// repeated, because the rows reveal customers or limits that the requests did not name, or
    /// because an order was pruned in the meantime.
    pub(super) fn widen_if_incomplete(&mut self, holds: &[HoldRow], rows: &[CustomerRow]) -> bool {
        if self.was_order_pruned_between_reads(holds, rows) {
            return true;
        }
        let size = self.orders.len() + self.limited.len();
        let with_customer = || holds.iter().filter(|row| row.customer.is_some());
        if with_customer().next().is_some() {
            let mut changes = self.requests.iter().flat_map(|request| &request.changes);
            let has_expiry = changes.any(|change| change.expired_at.is_some());
            let order_of = |row: &'_ HoldRow| row.hold.order_id.clone();
            let bound: BTreeSet<_> = with_customer().map(order_of).collect();
            let lost = with_customer().filter(|row| has_expiry || row.has_lost_or_replaced_units());
            let lost: BTreeSet<_> = lost.map(order_of).collect();
            for order in self
                .requests
                .iter()
                .filter_map(|request| request.order.as_ref())
            {
                let id = &order.order_id;
                let may_be_late = order.is_payment_of_lines() && lost.contains(id);
                if may_be_late || (order.kind.has_own_changes() && bound.contains(id)) {
                    self.orders.insert(id);
                }
            }
        }
        for row in rows {
            if row.check.is_some() && self.orders.contains(&row.order_id) {
                self.limited.insert(row.customer.clone());
            }
        }
        self.orders.len() + self.limited.len() > size
    }

    /// Whether an order had a customer when its holds were read, and none when its rows were read.
    fn was_order_pruned_between_reads(&self, holds: &[HoldRow], rows: &[CustomerRow]) -> bool {
        let found: BTreeSet<&OrderId> = rows.iter().map(|row| &row.order_id).collect();
        holds.iter().any(|row| {
            let order_id = &row.hold.order_id;
            row.customer.is_some() && self.orders.contains(order_id) && !found.contains(order_id)
        })
    }
}

/// A statement that finds all rows of these customers.
pub(super) fn select_by_customers(customers: &BTreeSet<Customer>) -> Statement<'static> {
    let customers = customers.iter().map(|customer| [Hex(customer.as_str())]);
    Statement::new(&SELECT_CUSTOMER_ROWS_FOR_SHARE, []).bind_rows_as_json(customers)
}

/// A statement that adds these rows, if there are any. Sorted rows make deadlocks rare.
pub(super) fn insert_statement(rows: &[CustomerRow]) -> Option<Statement<'_>> {
    let mut rows = Vec::from_iter(rows);
    rows.sort_by_key(|row| (&row.customer, &row.order_id));
    let values = rows.iter().map(|row| row_values(row)).collect();
    (!rows.is_empty()).then(|| Statement::new(&INSERT_CUSTOMER_ROWS, [Value::Tuples(values)]))
}

/// A statement that removes the rows of these orders.
pub(super) fn delete_statement<'a>(
    orders: impl Iterator<Item = &'a OrderId>,
) -> Statement<'static> {
    let names = Vec::from_iter(
        orders.flat_map(|order_id| [order_id.clone(), order_id.cart_revisions_id()]),
    );
    Statement::new(&DELETE_ROWS_OF_ORDERS, [])
        .bind_rows_as_json(names.iter().map(|name| [Hex(name.as_str())]))
}

fn row_values(row: &CustomerRow) -> Vec<Value<'_>> {
    vec![
        row.order_id.as_str().into(),
        row.position.into(),
        row.customer.as_str().into(),
        row.check.map(|check| check.turn).into(),
        row.check.map(|check| check.product_id.get()).into(),
        row.check.map(|check| check.limit).into(),
    ]
}

pub(super) fn parse_customer_row(row: &Row) -> Result<CustomerRow, StoreError> {
    let check = |turn| -> Result<LimitCheck, StoreError> {
        Ok(LimitCheck {
            turn,
            product_id: row.id("product_id")?,
            limit: row.unsigned("most")?,
        })
    };
    Ok(CustomerRow {
        order_id: OrderId::new_unchecked(row.string("order_id")?),
        position: row.unsigned("position")?,
        customer: Customer::new_unchecked(row.string("customer")?),
        check: row.optional_unsigned("turn")?.map(check).transpose()?,
    })
}
